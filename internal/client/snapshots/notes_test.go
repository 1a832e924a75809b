package snapshots

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
)

// There are more notes than one answer has. Afterwards a user moves one of the files, and removes another.
func TestTheNotesOfARestoreHaveTodaysPaths(t *testing.T) {
	const count = 1100
	for _, level := range []fsop.FeatureLevel{fsop.LevelToday - 1, fsop.LevelToday} {
		f := newFiles(t, fsstate.Config{FeatureLevel: level})
		root := f.lookup("/")
		dir := must[*fsop.CreateResult](f, &fsop.Mkdir{Dir: root, Name: "d"}).Object
		var files []fsop.Handle
		var want []Note
		for i := range count {
			name := fmt.Sprintf("%04d", i)
			files = append(files, must[*fsop.CreateResult](f, &fsop.Create{Dir: dir, Name: name}).Object)
			want = append(want, Note{fsop.RestoreKept, fsop.TypeRegular, "/d/" + name})
		}
		f.send(fsop.SnapshotSetCommand{Create: "s"})
		f.command(fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: "/", Undo: "undo"}})
		for _, file := range files {
			must[fsop.Result](f, &fsop.Write{Object: file, Data: []byte("saved")})
		}
		f.settle()
		must[fsop.Result](f, &fsop.Rename{FromDir: dir, FromName: "0000", ToDir: root, ToName: "a"})
		must[fsop.Result](f, &fsop.Remove{Dir: dir, Name: "1099"})
		want[0].Path, want = "/a", want[:count-1]
		if level < fsop.LevelToday {
			want = nil
		}
		got, err := RestoreNotes(Of(f.fs.Snapshot()), "s")
		if d := cmp.Diff(want, got); d != "" || err != nil {
			t.Errorf("level %d: %v (-want +got):\n%.1000s", level, err, d)
		}
	}
}
