package store

import (
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/kit"
	"bfsd/replica/wire"
)

// awayDisk is a disk that cannot be read while away is set.
func awayDisk() (mem *vfs.MemFS, disk vfs.FS, away *atomic.Bool) {
	mem, away = vfs.NewMem(), new(atomic.Bool)
	return mem, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if away.Load() && (op.Kind == errorfs.OpFileRead || op.Kind == errorfs.OpFileReadAt) {
			return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO} // as *os.File reports it
		}
		return nil
	})), away
}

// keepPromises makes a store that has settled and holds records.
func keepPromises(t *testing.T, fs vfs.FS, to wire.Seq) {
	t.Helper()
	s := open(t, fs, Disk)
	appendRecords(t, s, 1, to)
	if err := errors.Join(flush(s), s.Serve(), s.Settle(), s.Close()); err != nil {
		t.Fatal(err)
	}
}

// setAside sets the store aside while its disk is away, and opens a new one.
func setAside(t *testing.T, fs vfs.FS, away *atomic.Bool) *Store {
	t.Helper()
	away.Store(true)
	_, err := Open(Options{Dir: "store", Durability: Disk, FS: fs})
	var damage *DamageError
	if !errors.As(err, &damage) || !damage.Unread {
		t.Fatalf("a disk that cannot be read gives %v", err)
	}
	if _, err := SetAside(fs, "store", damage); err != nil {
		t.Fatal(err)
	}
	away.Store(false)
	s := mustOpen(t, Options{Dir: "store", Durability: Disk, FS: fs, Lost: damage})
	return s
}

func expectStores(t *testing.T, mem *vfs.MemFS, want ...string) {
	t.Helper()
	names, err := mem.List("/")
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	if !slices.Equal(names, want) {
		t.Errorf("the disk has %q, want %q", names, want)
	}
}

// A store that could not be read is taken back when it can be, even after a crash in the middle of that.
func TestAnUnreadStoreIsTakenBack(t *testing.T) {
	for _, crash := range []string{"", "before the new store was made", "while the old one was taken back"} {
		mem, disk, away := awayDisk()
		keepPromises(t, disk, 5)
		if err := setAside(t, disk, away).Close(); err != nil {
			t.Fatal(err)
		}
		away.Store(true)
		if taken, err := TakeBack(Options{Dir: "store", Durability: Disk, FS: disk}); taken || err == nil {
			t.Errorf("a store that cannot be read is taken back: %t, %v", taken, err)
		}
		away.Store(false)
		want := []string{"store", "store.damaged-2"}
		switch crash {
		case "before the new store was made":
			if err := mem.RemoveAll("store"); err != nil {
				t.Fatal(err)
			}
			want = want[:1]
		case "while the old one was taken back":
			if err := mem.Rename("store", "store.damaged-2"); err != nil {
				t.Fatal(err)
			}
		}
		if taken, err := TakeBack(Options{Dir: "store", Durability: Disk, FS: disk}); !taken || err != nil {
			t.Errorf("crash %q: the store is not taken back: %v", crash, err)
		}
		expectStores(t, mem, want...)
		s := open(t, disk, Disk)
		if got := records(t, s); len(got) != 5 || s.Condition().Doubtful() {
			t.Errorf("crash %q: it has the records %q and the condition %+v", crash, got, s.Condition())
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// After the replica has voted without it, a store is never taken back: neither if this release knows that, nor if an
// earlier one has settled the new store meanwhile.
func TestAnOutdatedStoreIsNotTakenBack(t *testing.T) {
	for _, earlier := range []bool{false, true} {
		mem, disk, away := awayDisk()
		keepPromises(t, disk, 5)
		s := setAside(t, disk, away)
		var err error
		if earlier {
			err = errors.Join(s.Serve(), s.Settle())
		} else {
			err = GiveUpSpare(disk, "store")
		}
		if err = errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}
		if taken, err := TakeBack(Options{Dir: "store", Durability: Disk, FS: disk}); taken || err != nil {
			t.Errorf("earlier release %t: taken back %t, %v", earlier, taken, err)
		}
		expectStores(t, mem, "store", "store.damaged-2")
	}
}

// The store that took a spare's place must not become a second spare while the first cannot be seen.
func TestAHiddenSpareStaysTheOnlyOne(t *testing.T) {
	for name, tt := range map[string]struct {
		hidden              string // the beginning of the paths that cannot be read
		mountPoint, refused bool
	}{
		"the whole disk":        {hidden: "store", refused: true},
		"the store's directory": {hidden: "store/"},
		"a disk of its own":     {hidden: "store/", mountPoint: true, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			disk := vfs.Default
			if tt.mountPoint {
				var left atomic.Int64
				left.Store(-1)
				disk = mountPoint(t, disk, &left)
			}
			for _, unread := range []bool{false, true} {
				keepPromises(t, disk, 5)
				_, err := SetAside(disk, "store", &DamageError{Unread: unread})
				kit.Must(t, err)
			}
			kit.Must(t, open(t, disk, Disk).Close())
			blind := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpStat && strings.HasPrefix(op.Path, tt.hidden) {
					return &os.PathError{Op: "stat", Path: op.Path, Err: syscall.EIO}
				}
				return nil
			}))
			aside, err := SetAside(blind, "store", &DamageError{Unread: true})
			if refused := err != nil; refused != tt.refused {
				t.Errorf("the store becomes %q: %v", aside, err)
			}
			if err == nil && strings.Contains(aside, asideUnread) {
				t.Errorf("%s is a second spare", aside)
			}
		})
	}
}

func TestBothSparesOfAnEarlierReleaseAreGivenUp(t *testing.T) {
	mem := vfs.NewMem()
	kit.Must(t, mem.MkdirAll("store.unread-1", 0o700))
	kit.Must(t, mem.MkdirAll("store.unread-2", 0o700))
	kit.Must(t, GiveUpSpare(mem, "store"))
	expectStores(t, mem, "store.damaged-1", "store.damaged-3")
}

// A high-water mark that cannot be read at the moment is no reason to forget the log.
func TestAnUnreadMarkIsNoLoss(t *testing.T) {
	_, disk, away := awayDisk()
	keepPromises(t, disk, 5)
	away.Store(true)
	if _, _, _, err := readMark(disk, "store/"+markName); !errors.Is(err, syscall.EIO) {
		t.Errorf("reading the mark gives %v", err)
	}
	away.Store(false)
	s := open(t, disk, Disk)
	defer s.Close()
	if s.Condition().Doubtful() {
		t.Errorf("the store is in doubt: %+v", s.Condition())
	}
}
