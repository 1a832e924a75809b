package snapshots

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
)

// withRecords returns the files /a/in/record and /b/in/record, in the snapshot s.
func withRecords(t *testing.T) *files {
	f := newFiles(t, fsstate.Config{FeatureLevel: fsop.LevelNewest})
	for _, name := range []string{"a", "b"} {
		must[fsop.Result](f, &fsop.Mkdir{Dir: f.lookup("/"), Name: name})
		in := must[*fsop.CreateResult](f, &fsop.Mkdir{Dir: f.lookup(name), Name: "in"}).Object
		record := must[*fsop.CreateResult](f, &fsop.Create{Dir: in, Name: "record"}).Object
		must[fsop.Result](f, &fsop.Write{Object: record, Data: []byte(name)})
	}
	f.send(fsop.SnapshotSetCommand{Create: "s"})
	return f
}

func TestAPathHasChangedWhenDirectoriesAboveItWereExchanged(t *testing.T) {
	f := withRecords(t)
	root := f.lookup("/")
	for _, want := range [][]Change{{{Kind: Changed, Type: fsop.TypeRegular, Path: "/a/in/record"}}, nil} {
		for _, move := range []string{"ac", "ba", "cb"} {
			must[fsop.Result](f, &fsop.Rename{FromDir: root, FromName: move[:1], ToDir: root, ToName: move[1:]})
		}
		changes, err := DiffPath(Of(f.fs.Snapshot()), "s", "", "/a/in/record")
		if err != nil || !slices.Equal(changes, want) {
			t.Errorf("the changes are %v, not %v: %v", changes, want, err)
		}
	}
}

func TestAPathThatNeitherSideHasIsNoAllClear(t *testing.T) {
	f := withRecords(t)
	must[fsop.Result](f, &fsop.Symlink{Dir: f.lookup("/"), Name: "link", Target: "a"})
	for _, path := range []string{"/c", "/a/in/record/below", "/link/in"} {
		if _, err := DiffPath(Of(f.fs.Snapshot()), "s", "", path); !errors.Is(err, ErrNoPath) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestAChangedFileIsListedAlthoughItGoesDuringTheDiffOfItsPath(t *testing.T) {
	f := withRecords(t)
	must[fsop.Result](f, &fsop.Write{Object: f.lookup("/a/in/record"), Data: []byte("forged")})
	changes, err := DiffPath(func(args fsop.Args) (fsop.Result, error) {
		if args.(*fsop.DiffPath).Pairs != nil {
			f.do(&fsop.Remove{Dir: f.lookup("/a/in"), Name: "record"})
		}
		return Of(f.fs.Snapshot())(args)
	}, "s", "", "/a/in/record")
	if len(changes) != 1 || err != nil {
		t.Errorf("the changes are %v: %v", changes, err)
	}
}

func TestTheCostOfADiffFollowsItsPath(t *testing.T) {
	const many = 3000
	f := withRecords(t)
	busy := f.lookup("/a/in")
	for i := range many {
		must[fsop.Result](f, &fsop.Create{Dir: busy, Name: fmt.Sprint(i)})
	}
	f.send(fsop.SnapshotSetCommand{Create: "t"})
	for i := range 200 {
		must[fsop.Result](f, &fsop.Write{Object: f.lookup(fmt.Sprint("/a/in/", i)), Data: []byte("new")})
	}
	for _, c := range []struct {
		from, path              string
		changes, fewest, utmost int
	}{
		{"s", "/a/in/record", 0, 2, 2},
		{"s", "/b", 0, 3, 3},
		{"s", "/a", many, 10, 20}, // each answer is bounded
		{"t", "/", 200, 10, 35},
	} {
		calls, with := 0, Of(f.fs.Snapshot())
		changes, err := DiffPath(func(args fsop.Args) (fsop.Result, error) {
			calls++
			return with(args)
		}, c.from, "", c.path)
		if err != nil || len(slices.Compact(changes)) != c.changes || calls < c.fewest || calls > c.utmost {
			t.Errorf("%+v: %d changes in %d calls: %v", c, len(changes), calls, err)
		}
	}
}

func TestAComparisonOfAPathRefusesWhatNoResultHasGiven(t *testing.T) {
	f := withRecords(t)
	with := Of(f.fs.Snapshot())
	for want, a := range map[fsop.Status]*fsop.DiffPath{
		fsop.ENOENT:       {From: "missing"},
		fsop.EINVAL:       {From: "s", Pairs: []fsop.Pair{{Before: 1, After: 1, Slot: 1 << 63}}},
		fsop.EBADOP:       {From: "s", Pairs: make([]fsop.Pair, fsop.PairsMax+1)},
		fsop.ENAMETOOLONG: {From: "s", Path: string(make([]byte, fsop.PathMax+1))},
		fsop.OK:           {From: "s", Pairs: []fsop.Pair{{}, {Before: 1 << 63, After: ^uint64(0)}, {Before: 99, After: 99}}},
	} {
		r, err := with(a)
		if err != nil || r.Code() != want {
			t.Errorf("%+v gives %+v: %v", a, r, err)
		}
	}
}
