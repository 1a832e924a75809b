package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func TestRetiredStoresAreNeitherCountedNorTakenBack(t *testing.T) {
	tier.Slow(t)
	for _, linked := range []bool{false, true} {
		o := Options{Dir: filepath.Join(t.TempDir(), "store"), Durability: Disk, Owner: []byte("ours")}
		if linked {
			kit.Must(t, os.Symlink(t.TempDir(), o.Dir))
		}
		fill := func() {
			s, err := Open(o)
			kit.Must(t, err)
			appendRecords(t, s, 1, 3)
			kit.Must(t, flush(s), s.Close())
		}
		retire := func(keep, want string) {
			t.Helper()
			aside, err := Retire(nil, o.Dir, []byte(keep))
			if _, name := filepath.Split(aside); err != nil || name != want {
				t.Fatalf("linked: %v: the store becomes %q, want %q: %v", linked, aside, want, err)
			}
			if aside != "" {
				kit.Must(t, Readable(o, aside))
			}
		}
		fill()
		_, err := SetAside(nil, o.Dir, &DamageError{Unread: true})
		kit.Must(t, err)
		for i := range asideMax + 1 {
			fill()
			retire("ours", "")
			moving := filepath.Join(o.Dir, movingName) // as an interruption leaves it
			kit.Must(t, os.Mkdir(moving, 0o700), moveFiles(vfs.Default, o.Dir, moving))
			err = Readable(o, o.Dir)
			if err == nil || !strings.Contains(err.Error(), "repeat that bfsd set-aside") {
				t.Errorf("linked: %v: a reader is told: %v", linked, err)
			}
			retire("theirs", fmt.Sprint("store.old-", i+1))
			retire("theirs", "")
		}
		if taken, err := TakeBack(o); taken || err != nil {
			t.Errorf("linked: %v: an outdated store is taken back: %v", linked, err)
		}
		fill()
		_, err = SetAside(nil, o.Dir, &DamageError{})
		kit.Must(t, err)
	}
}

// The store is a symbolic link to a larger disk. When it is damaged, the new one, which gets all files, must be on that disk, too.
func TestAStoreBehindALinkStaysOnItsDisk(t *testing.T) {
	large, dir := t.TempDir(), filepath.Join(t.TempDir(), "store")
	if err := os.Symlink(large, dir); err != nil {
		t.Fatal(err)
	}
	other := filepath.Join(large, "backup.tar")
	if err := os.WriteFile(other, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var damage *DamageError
	for life := 1; ; life++ {
		s, err := Open(Options{Dir: dir, Durability: Disk, Lost: damage})
		if err != nil {
			t.Fatal(err)
		}
		if got := records(t, s); len(got) > 0 {
			t.Fatalf("the new store has the records %q", got)
		}
		appendRecords(t, s, 1, 3)
		if err := errors.Join(flush(s), s.Close()); err != nil {
			t.Fatal(err)
		}
		damage = &DamageError{Kind: KindDatabase, What: "a test"}
		aside, err := SetAside(nil, dir, damage)
		if life > asideMax {
			if err == nil {
				t.Error("a disk that is damaged again and again is still trusted")
			}
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if want := filepath.Join(dir, fmt.Sprint("store.damaged-", life)); aside != want {
			t.Errorf("the store is set aside as %s, want %s", aside, want)
		}
		if left, err := os.ReadDir(large); len(left) != life+1 || left[0].Name() != filepath.Base(other) {
			t.Errorf("the disk has %v, want the operator's file and the stores set aside: %v", left, err)
		}
		if to, err := os.Readlink(dir); to != large {
			t.Fatalf("the store is no link to the large disk any more: %q, %v", to, err)
		}
		if s, err = Open(Options{Dir: aside, Durability: Disk, ReadOnly: true}); err != nil {
			t.Fatal(err)
		}
		if got := records(t, s); len(got) != 3 {
			t.Errorf("the store that was set aside has the records %q", got)
		}
		s.Close()
	}
}

// mountPoint makes the directory "store" of a disk one that cannot be renamed. Its process dies before a change once left, if not
// negative, has counted down to 0.
func mountPoint(t *testing.T, disk vfs.FS, left *atomic.Int64) vfs.FS {
	t.Helper()
	if err := disk.MkdirAll("store/lost+found", 0o700); err != nil {
		t.Fatal(err)
	}
	return errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch {
		case op.Kind == errorfs.OpRename && op.Path == "store":
			return &os.LinkError{Op: "rename", Old: op.Path, Err: syscall.EBUSY}
		case op.Kind.ReadOrWrite() == errorfs.OpIsRead || left.Load() < 0:
			return nil
		case left.Load() == 0:
			return errKilled
		}
		left.Add(-1)
		return nil
	}))
}

var errKilled = errors.New("the process was killed")

// A store that is a mount point is set aside unread and taken back, and the process is killed at any step of either. The next start has
// all its promises.
func TestAMountPointIsSetAsideAndTakenBack(t *testing.T) {
	tier.Slow(t)
	for _, killed := range []string{"setting aside", "taking back"} {
		for steps, done := int64(0), false; !done; steps++ {
			mem, disk, away := awayDisk()
			var left atomic.Int64
			left.Store(-1)
			disk = mountPoint(t, disk, &left)
			o := Options{Dir: "store", Durability: Disk, FS: disk}
			keepPromises(t, disk, 5)
			var err error
			if killed == "setting aside" {
				left.Store(steps)
				_, err = SetAside(disk, "store", &DamageError{Unread: true})
			} else {
				if err := setAside(t, disk, away).Close(); err != nil {
					t.Fatal(err)
				}
				left.Store(steps)
				_, err = TakeBack(o)
			}
			if done = err == nil; !done && !errors.Is(err, errKilled) || done && steps < 5 {
				t.Fatalf("%s, %d steps: %v", killed, steps, err)
			}
			left.Store(-1)
			if _, err := TakeBack(o); err != nil {
				t.Fatalf("killed after %d steps of %s: %v", steps, killed, err)
			}
			s := open(t, disk, Disk)
			if got := records(t, s); len(got) != 5 || s.Condition().Doubtful() {
				t.Errorf("killed after %d steps of %s: the store has the records %q and the condition %+v", steps, killed, got, s.Condition())
			}
			s.Close()
			expectStores(t, mem, "store")
			if names, _ := mem.List("store"); !slices.Contains(names, "lost+found") || slices.Contains(names, movingName) {
				t.Errorf("killed after %d steps of %s: the disk has %q", steps, killed, names)
			}
		}
	}
}

func TestAMountPointsOutdatedStoreIsNotTakenBack(t *testing.T) {
	mem, disk, away := awayDisk()
	var left atomic.Int64
	left.Store(-1)
	disk = mountPoint(t, disk, &left)
	keepPromises(t, disk, 5)
	s := setAside(t, disk, away)
	if err := errors.Join(GiveUpSpare(disk, "store"), s.Close()); err != nil {
		t.Fatal(err)
	}
	if taken, err := TakeBack(Options{Dir: "store", Durability: Disk, FS: disk}); taken || err != nil {
		t.Errorf("taken back %t, %v", taken, err)
	}
	if _, err := mem.Stat("store/store.damaged-2/" + markName); err != nil {
		t.Error(err)
	}
}

// A store with a disk of its own is found damaged during a repair, and set aside. Its successor
// must open.
func TestTheListOfARepairIsSetAsideWithItsStore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	kit.Must(t, os.Symlink(t.TempDir(), dir))
	s := withBlocks(t, Options{Dir: dir, Durability: Disk})
	appendRecords(t, s, 1, 3)
	kit.Must(t, flush(s), s.writeWitness(0)) // as replace leaves it when Pebble has dropped votes
	s.faults.condemn(errDropped)
	kit.Must(t, s.Close())
	damage := &DamageError{Kind: KindDatabase, What: errDropped.Error()}
	_, err := SetAside(nil, dir, damage)
	kit.Must(t, err)
	if s, err = Open(Options{Dir: dir, Durability: Disk, Lost: damage}); err != nil {
		t.Fatalf("the new, empty store: %v", err)
	}
	kit.Must(t, s.Close())
}
