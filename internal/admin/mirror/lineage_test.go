package mirror

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/test/kit"
	"bfsd/replica/wire"
)

const backupKey = 101

// cluster is a state with a reply table, whose clock goes on when the state is set back.
type cluster struct {
	t     *testing.T
	fs    *fsstate.FS
	slots int
	now   uint64
}

func newCluster(t *testing.T, slots int) *cluster {
	return &cluster{t: t, fs: fsstate.New(fsstate.Config{}), slots: slots}
}

func (c *cluster) order(slot wire.Slot) (uint64, error) {
	if int(slot) >= c.slots {
		return 0, errors.New("there is no such slot")
	}
	c.now++
	c.fs.SetSession(backupKey, uint32(slot), c.now, nil)
	return c.now, nil
}

// copyTo returns an open mirror whose draft is the state.
func (c *cluster) copyTo(dir string) (*Mirror, State) {
	_, err := c.order(0)
	kit.Must(c.t, err)
	s := site{t: c.t, dir: dir, source: c.fs.Snapshot().Tree().Fork(), seq: c.now}
	return s.restored(), s.state()
}

func (c *cluster) run(dir string, prepare ...func(*Mirror)) error {
	m, state := c.copyTo(dir)
	defer m.Close()
	for _, do := range prepare {
		do(m)
	}
	if err := m.Mark(backupKey, c.slots, c.order); err != nil {
		return err
	}
	return m.Commit(state)
}

func TestASecondMirrorDoesNotHideThatTheClusterWentBack(t *testing.T) {
	for name, test := range map[string]struct{ slots, runsKept int }{
		"both take the only pair":   {firstPair + 2, 0},
		"the cluster has the claim": {firstPair + 4, 1},
		"the second finds no pair":  {firstPair + 2, 1},
	} {
		c, old, second := newCluster(t, test.slots), t.TempDir(), t.TempDir()
		for range test.runsKept {
			kit.Must(t, c.run(old))
		}
		disks := c.fs.Snapshot()
		kit.Must(t, c.run(old))
		c.fs.Rollback(disks)
		kit.Must(t, c.run(second), c.run(second))
		if err := c.run(old); !errors.Is(err, ErrWentBack) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The stale one of two copies still finds its mark after a rollback, and so runs.
func TestACopyDoesNotHideThatTheClusterWentBack(t *testing.T) {
	for _, staleIsCopy := range []bool{false, true} {
		c, stale, current := newCluster(t, 64), t.TempDir(), t.TempDir()
		kit.Must(t, c.run(stale), os.CopyFS(current, os.DirFS(stale)))
		if staleIsCopy {
			stale, current = current, stale
		}
		disks := c.fs.Snapshot()
		kit.Must(t, c.run(current))
		c.fs.Rollback(disks)
		kit.Must(t, c.run(stale), c.run(stale))
		if err := c.run(current); !errors.Is(err, ErrWentBack) {
			t.Errorf("the stale one is the copy: %v; the other one says %v", staleIsCopy, err)
		}
	}
}

// Two copies take turns at one path, as disks do at a mount point.
func TestACopyAtTheSamePathDoesNotHideIt(t *testing.T) {
	c, dir := newCluster(t, 64), t.TempDir()
	path, original, copied := filepath.Join(dir, "mirror"), filepath.Join(dir, "original"), filepath.Join(dir, "copy")
	kit.Must(t, c.run(path), os.CopyFS(copied, os.DirFS(path)))
	disks := c.fs.Snapshot()
	kit.Must(t, c.run(path), os.Rename(path, original))
	c.fs.Rollback(disks)
	kit.Must(t, os.Rename(copied, path), c.run(path), os.Rename(path, copied), os.Rename(original, path))
	if err := c.run(path); !errors.Is(err, ErrWentBack) {
		t.Error(err)
	}
}

func TestAMirrorLeavesItsPairToACloneOfItsMachine(t *testing.T) {
	c, dir := newCluster(t, 64), t.TempDir()
	kit.Must(t, c.run(dir))
	first, err := readHead(dir)
	kit.Must(t, err)
	runClone := func() error {
		_, err := c.order(first.Mark.Slot)
		return err
	}
	kit.Must(t, runClone())
	disks := c.fs.Snapshot()
	kit.Must(t, c.run(dir))
	c.fs.Rollback(disks)
	kit.Must(t, runClone())
	if err := c.run(dir); !errors.Is(err, ErrWentBack) {
		t.Error(err)
	}
}

// There is only one pair, so a second claim would end in the shared slot.
func TestAMirrorKeepsItsPair(t *testing.T) {
	c, dir, link := newCluster(t, firstPair+2), t.TempDir(), filepath.Join(t.TempDir(), "link")
	kit.Must(t, c.run(dir), c.run(dir), os.Symlink(dir, link), c.run(link))
	m, _ := c.copyTo(dir) // it is killed after its mark
	kit.Must(t, m.Mark(backupKey, c.slots, c.order))
	m.Close()
	kit.Must(t, c.run(dir))
	h, err := readHead(dir)
	if err != nil || h.Mark.Slot != firstPair {
		t.Errorf("the mark is %+v: %v", h.Mark, err)
	}
}

func TestAMirrorOfRelease05NoticesItBesideANewOne(t *testing.T) {
	for _, lost := range []bool{false, true} {
		c, old := newCluster(t, 64), t.TempDir()
		disks := c.fs.Snapshot()
		number, err := c.order(1)
		m, state := c.copyTo(old)
		m.next = mark{Client: backupKey, Slot: 1, Number: number}
		kit.Must(t, err, m.Commit(state))
		m.Close()
		if lost {
			c.fs.Rollback(disks)
		}
		kit.Must(t, c.run(t.TempDir()))
		if err := c.run(old); errors.Is(err, ErrWentBack) != lost {
			t.Errorf("the cluster has lost the run: %v; the mirror says %v", lost, err)
		}
	}
}

func TestOtherUsersOfTheKeyCauseNoRefusal(t *testing.T) {
	for _, slots := range []int{1, 2, firstPair + 2, 64} {
		c, first, second, copied := newCluster(t, slots), t.TempDir(), t.TempDir(), t.TempDir()
		kit.Must(t, c.run(first), c.run(second), os.CopyFS(copied, os.DirFS(first)))
		m, _ := c.copyTo(first) // it is killed after its mark
		kit.Must(t, m.Mark(backupKey, slots, c.order))
		m.Close()
		kit.Must(t, c.run(copied), c.run(first), c.run(second), c.run(copied))
		for slot := range wire.Slot(slots) { // a front end
			_, err := c.order(slot)
			kit.Must(t, err)
		}
		kit.Must(t, c.run(first), c.run(second))
	}
}

func TestARefusalIsStoredAndTakesNoSpace(t *testing.T) {
	c, s := newCluster(t, 64), site{t: t, dir: t.TempDir()}
	disks := c.fs.Snapshot()
	kit.Must(t, c.run(s.dir))
	kept, err := Newest(s.dir)
	kit.Must(t, err)
	size, head := s.size(), kit.Read(t, filepath.Join(s.dir, "head"))
	c.fs.Rollback(disks)
	for range 2 {
		if err := c.run(s.dir); !errors.Is(err, ErrWentBack) || !s.health().Refused || s.size() != size {
			t.Fatalf("%v; the health is %+v, and %d bytes have become %d", err, s.health(), size, s.size())
		}
		kit.Must(t, s.read(kept.Root.Digest))
		kit.Write(t, filepath.Join(s.dir, "head"), head, 0o600) // as if a kill or a full disk had come first
		kit.Must(t, c.run(t.TempDir()))
	}
	kit.Must(t, c.run(s.dir, (*Mirror).Discard), c.run(s.dir))
	if s.health().Refused {
		t.Error("it still refuses after Discard")
	}
}
