package voted

import (
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/store"
)

const dir = "/store"

// machine is that of a stopped replica. It has no record, unless a test writes one.
type machine struct {
	t    *testing.T
	disk vfs.FS
}

func (m machine) open(owner string, epoch uint64) *store.Store {
	s, err := store.Open(store.Options{
		FS: m.disk, Dir: dir, Durability: store.Disk, Owner: []byte(owner), Epoch: epoch, Log: slog.New(slog.DiscardHandler),
	})
	kit.Must(m.t, err)
	return s
}

// retireVoter leaves an old store with which the replica has voted.
func (m machine) retireVoter(owner string, records ...string) record {
	s := m.open(owner, 0)
	for _, path := range records {
		kit.Must(m.t, Record(path, s))
	}
	kit.Must(m.t, s.Settle(), s.Close())
	_, err := store.Retire(m.disk, dir)
	kit.Must(m.t, err)
	return recordOf(s)
}

var errKilled = errors.New("the process was killed")

// killedAfter fails every change of a disk after some steps.
func killedAfter(disk vfs.FS, steps int) vfs.FS {
	return errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsRead {
			return nil
		}
		steps--
		if steps < 0 {
			return errKilled
		}
		return nil
	}))
}

func mountPoint() vfs.FS {
	return errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpRename && op.Path == dir {
			return syscall.EBUSY
		}
		return nil
	}))
}

func TestUndoIsKilledAtEachStep(t *testing.T) {
	tier.Slow(t)
	plain := func() vfs.FS { return vfs.NewMem() }
	for _, newDisk := range []func() vfs.FS{plain, mountPoint} {
		for _, started := range []bool{false, true} {
			steps := 0
			for (machine{t, newDisk()}).interruptUndo(steps, started) {
				steps++
			}
			if steps < 2 {
				t.Errorf("only %d steps were interrupted", steps)
			}
		}
	}
}

// interruptUndo returns false if Undo ends within the steps. started: the replica runs before the
// command is repeated.
func (m machine) interruptUndo(steps int, started bool) bool {
	want := m.retireVoter("ours")
	kit.Must(m.t, m.open("ours", 0).Close())
	_, _, killed := Undo(killedAfter(m.disk, steps), dir, "")
	if !errors.Is(killed, errKilled) {
		kit.Must(m.t, killed)
	}
	if started {
		s := m.open("ours", 0)
		evidence, err := Elsewhere(m.disk, dir, s, nil)
		kit.Must(m.t, err, s.Close())
		if recordOf(s) != want && evidence == "" {
			m.t.Errorf("after %d steps the replica passes for new", steps)
		}
	}
	_, _, err := Undo(m.disk, dir, "")
	if !errors.Is(err, ErrInPlace) {
		kit.Must(m.t, err)
	}
	s := m.open("ours", 0)
	defer s.Close()
	if recordOf(s) != want || s.Condition().Doubtful() {
		m.t.Errorf("after %d steps the store is %+v, %+v; want %+v", steps, recordOf(s), s.Condition(), want)
	}
	return killed != nil
}

func TestVotesInAnotherClusterOrAnEarlierEpochDoNotCount(t *testing.T) {
	for _, next := range []record{{Owner: "restored"}, {Owner: "ours", Epoch: 1}} {
		m := machine{t, vfs.NewMem()}
		file := filepath.Join(t.TempDir(), "voted")
		m.retireVoter("ours", file)
		s := m.open(next.Owner, next.Epoch)
		evidence, err := Elsewhere(m.disk, dir, s, []string{file})
		kit.Must(t, err, s.Close())
		if evidence != "" {
			t.Errorf("%+v is not new, because of %s", next, evidence)
		}
	}
}

func TestNoStoreOfAnEarlierEpochIsTakenBack(t *testing.T) {
	m := machine{t, vfs.NewMem()}
	m.retireVoter("ours")
	kit.Must(t, m.open("ours", 1).Close())
	_, _, err := Undo(m.disk, dir, "")
	if !errors.Is(err, ErrOutdated) {
		t.Errorf("got %v", err)
	}
}

func TestUndoDoesNotGuessBetweenTwoClusters(t *testing.T) {
	m := machine{t, vfs.NewMem()}
	m.retireVoter("ours")
	m.retireVoter("restored")
	_, _, err := Undo(m.disk, dir, "")
	if err == nil || !strings.Contains(err.Error(), "out of this directory") {
		t.Fatalf("got %v", err)
	}
	kit.Must(t, m.disk.Rename(dir+".old-1", "/elsewhere"))
	taken, _, err := Undo(m.disk, dir, "")
	if err != nil || taken != dir+".old-2" {
		t.Errorf("takes %q: %v", taken, err)
	}
}
