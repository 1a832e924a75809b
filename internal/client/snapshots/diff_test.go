package snapshots

import (
	"slices"
	"testing"

	"bfsd/fsstate"
)

func TestAChangedFileIsListedAlthoughItMovesDuringTheDiff(t *testing.T) {
	f := newFiles(t, fsstate.Config{Rules: fsstate.RulesNewest})
	root := f.lookup("/")
	must[fsstate.Result](f, &fsstate.Create{Dir: root, Name: "notes"})
	must[fsstate.Result](f, &fsstate.Mkdir{Dir: root, Name: "away"})
	f.order(fsstate.SnapshotOrder{Create: "s"})
	must[fsstate.Result](f, &fsstate.Write{Object: f.lookup("/notes"), Data: []byte("encrypted")})
	changes, err := Diff(func(args fsstate.Args) (fsstate.Result, error) {
		if _, compared := args.(*fsstate.ListNames); compared {
			f.do(&fsstate.Rename{FromDir: root, FromName: "notes", ToDir: f.lookup("/away"), ToName: "notes"})
		}
		return Of(f.fs.Snapshot())(args)
	}, "s", "")
	if want := []Change{{Kind: Changed, Type: fsstate.TypeRegular, Path: "/notes"}}; err != nil || !slices.Equal(changes, want) {
		t.Errorf("the changes are %v: %v", changes, err)
	}
}
