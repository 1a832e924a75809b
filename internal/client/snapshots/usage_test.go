package snapshots

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
)

// counted is the model of an inode.
type counted struct {
	fsop.Usage
	uid   uint32
	dir   uint64 // 0 for the root, and if no listing has the inode
	name  string
	isDir bool
}

// charges reads from the stored pairs what snapshots are charged for each inode, which no client
// can see. fsck holds these numbers against the pages.
func (f *files) charges() map[uint64]counted {
	const versionTag, removedTag = 1 << 62, 1<<64 - 8
	all, number := map[uint64]counted{}, binary.BigEndian.Uint64
	kit.Must(f, f.fs.Snapshot().Diff(nil, func(key, value []byte) error {
		switch hi := number(key); {
		case hi&^fsop.InoLast == versionTag:
			n, record := all[hi-versionTag], value[24:]
			if record[0] == 0 {
				record = record[32:]
			}
			if record[0] == 0xff { // its fate
				record = record[3+binary.BigEndian.Uint16(record[1:]):]
			}
			n.Held += number(value[16:])
			n.uid = binary.BigEndian.Uint32(record[8:])
			all[hi-versionTag] = n
		case hi == removedTag && number(key[8:]) < 1<<62 && number(value[40:]) > 0:
			n := all[number(value)]
			n.Held += number(value[40:])
			all[number(value)] = n
		}
		return nil
	}))
	return all
}

// inodes places each inode by the newest listing that has it.
func (h *history) inodes() map[uint64]counted {
	all, live := h.charges(), h.list("/")
	place := func(l listing) {
		seen := map[uint64]bool{}
		for p, f := range l {
			if !seen[f.Ino] || f.Dir < all[f.Ino].dir {
				all[f.Ino] = counted{all[f.Ino].Usage, f.Looks.UID, f.Dir, path.Base(p), f.Looks.Type == fsop.TypeDirectory}
			}
			seen[f.Ino] = true
		}
	}
	for _, s := range h.snapshots().Snapshots {
		place(h.past[s.Name])
	}
	place(live)
	for p, f := range live {
		n := all[f.Ino]
		n.Files, n.Live = 1, must[*fsop.GetAttrResult](h.files, &fsop.GetAttr{Object: h.lookup(p)}).Attr.Used
		all[f.Ino] = n
	}
	return all
}

// usage compares the sums of every directory, and of every user in it, with the model.
func (h *history) usage() {
	all := h.inodes()
	var dirOf func(n counted) string
	dirOf = func(n counted) string {
		switch {
		case n.dir == 0:
			return "/"
		case n.isDir:
			return path.Join(dirOf(all[n.dir]), n.name)
		}
		return dirOf(all[n.dir])
	}
	space, want := h.measure(func() {}), map[string]fsop.Usage{}
	for _, n := range all {
		want[dirOf(n)] = fsop.Usage{}
	}
	for top := range want {
		users := map[uint32]fsop.Usage{}
		for _, n := range all {
			if within(dirOf(n), top) {
				want[top], users[n.uid] = want[top].Plus(n.Usage), users[n.uid].Plus(n.Usage)
			}
		}
		if got, err := space.ByUser(top); err != nil || !maps.Equal(got, users) {
			h.Fatalf("the users in %s have %v, want %v: %v", top, got, users, err)
		}
	}
	if got := h.byPath(space); !maps.Equal(got, want) || got["/"].Held != h.snapshots().Bytes {
		h.Fatalf("snapshots hold %d bytes, and the root has %v (-model +sums):\n%s", h.snapshots().Bytes, got["/"], cmp.Diff(want, got))
	}
}

// measure calls a function between the parts of the scan.
func (f *files) measure(between func()) *Space {
	f.Helper()
	now := func(args fsop.Args) (fsop.Result, error) { return Of(f.fs.Snapshot())(args) }
	space, err := Measure(now, func(done, total uint64) {
		if done == 0 || done > total {
			f.Errorf("the progress is %d of %d", done, total)
		}
		between()
	})
	kit.Must(f, err)
	return space
}

func (f *files) byPath(space *Space) map[string]fsop.Usage {
	f.Helper()
	paths, err := space.ByPath("/", math.MaxUint)
	kit.Must(f, err)
	return paths
}

func (f *files) mkdir(at string) fsop.Handle {
	return must[*fsop.CreateResult](f, &fsop.Mkdir{Dir: f.lookup(path.Dir(at)), Name: path.Base(at)}).Object
}

func (f *files) rename(from, to string) {
	must[fsop.Result](f, &fsop.Rename{FromDir: f.lookup(path.Dir(from)), FromName: path.Base(from), ToDir: f.lookup(path.Dir(to)), ToName: path.Base(to)})
}

func TestUsageAddsUpOverManyParts(t *testing.T) {
	f := newFiles(t, fsstate.Config{FeatureLevel: fsop.LevelNewest})
	const dirs = 2500 // more than one ListNames returns
	for i := range dirs {
		f.mkdir(fmt.Sprint("/", i))
	}
	f.send(fsop.SnapshotSetCommand{Create: "s"})
	for i := range dirs / 10 {
		must[fsop.Result](f, &fsop.Rmdir{Dir: f.lookup("/"), Name: fmt.Sprint(10 * i)})
	}
	parts := 1
	got := f.byPath(f.measure(func() { parts++ }))
	if parts != 3 || len(got) != 1+dirs || got["/"].Files != 1+dirs-dirs/10 || got["/"].Held != f.snapshots().Bytes {
		t.Errorf("%d parts have %d directories with %+v", parts, len(got), got["/"])
	}
	for i := range dirs {
		if u := got[fmt.Sprint("/", i)]; (u.Files == 0) != (i%10 == 0) || (u.Held > 0) != (i%10 == 0) {
			t.Fatalf("/%d has %+v", i, u)
		}
	}
	if s := f.do(&fsop.SumUsage{After: math.MaxUint64}).Code(); s != fsop.EINVAL {
		t.Errorf("a number beyond all inodes has status %d", s)
	}
}

func TestUsageLosesNoFileWhenDirectoriesSeemToFormACycle(t *testing.T) {
	f := newFiles(t, fsstate.Config{FeatureLevel: fsop.LevelNewest})
	early := f.mkdir("/early")
	for i := range 1100 {
		must[fsop.Result](f, &fsop.Create{Dir: early, Name: fmt.Sprint(i)})
	}
	f.mkdir("/late")
	f.rename("/early", "/late/early")
	space := f.measure(func() {
		f.rename("/late/early", "/early")
		f.rename("/late", "/early/late")
	})
	users, err := space.ByUser("/")
	if got := f.byPath(space); got["/"].Files != 1103 || users[0] != got["/"] {
		t.Errorf("the sums are %v and %v: %v", got, users, err)
	}
}

func TestUsageNumbersDirectoriesWhoseNamesGoAfterTheScan(t *testing.T) {
	f := newFiles(t, fsstate.Config{FeatureLevel: fsop.LevelNewest})
	for _, dir := range []string{"/old", "/a", "/a/b"} {
		f.mkdir(dir)
	}
	f.send(fsop.SnapshotSetCommand{Create: "s"})
	must[fsop.Result](f, &fsop.Rmdir{Dir: f.lookup("/"), Name: "old"})
	space := f.measure(func() {})
	f.send(fsop.SnapshotSetCommand{Delete: []string{"s"}})
	f.rename("/a/b", "/b")
	f.rename("/b", "/a")
	if got := fmt.Sprint(slices.Sorted(maps.Keys(f.byPath(space)))); got != "[/ /…inode-2 /…inode-3 /…inode-3/…inode-4]" {
		t.Errorf("the paths are %s", got)
	}
}

func TestUsageShortensThePathsOfADeepTree(t *testing.T) {
	f := newFiles(t, fsstate.Config{FeatureLevel: fsop.LevelNewest})
	dir := f.lookup("/")
	for range 100 {
		dir = must[*fsop.CreateResult](f, &fsop.Mkdir{Dir: dir, Name: strings.Repeat("n", fsop.NameMax)}).Object
	}
	paths := slices.Collect(maps.Keys(f.byPath(f.measure(func() {}))))
	if len(paths) != 101 || slices.ContainsFunc(paths, func(p string) bool { return len(p) > fsop.PathMax }) {
		t.Errorf("%d paths, or long ones", len(paths))
	}
}
