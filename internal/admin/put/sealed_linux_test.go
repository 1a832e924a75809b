package put

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/nfs"
	"bfsd/nfs/billyfs"
)

// newArchiveMove has a write-once file system. wait seals its files.
func newArchiveMove(t *testing.T, script string) (m *move, wait func()) {
	var hours atomic.Int64
	now := func() time.Time { return time.Date(2030, 1, 1, int(hours.Load()), 0, 0, 0, time.UTC) }
	config := fsstate.Config{FeatureLevel: fsop.LevelNewest, Signed: func(fsop.MemberKeys, []byte, []byte) bool { return true }}
	m = newMove(t, config, script)
	m.files = nfs.NewLocal(fsstate.New(config), now)
	seals := []fsop.Seal{{Path: "/", After: fsop.Hour, Keep: 10 * fsop.Day}}
	command := fsop.AppendValue(nil, &fsop.PolicyCommand{Exports: []fsop.Export{{Path: "/"}}, Seals: &seals})
	_, err := billyfs.Call[fsop.Result](m.call, &fsop.SetPolicy{Command: command})
	kit.Must(t, err)
	return m, func() { hours.Add(2) }
}

const saysSealed = "the cluster's file is sealed in a write-once export, and kept until 2030-01-1"

func TestASealedFileIsNamedAndGetsNoTemporaryNeighbor(t *testing.T) {
	for _, change := range []string{"echo longer >f", "chmod 600 f", "rm f"} {
		m, wait := newArchiveMove(t, "echo a >f; echo b >g; echo c >h")
		m.must(Copy)
		m.sh(change)
		m.deletes = change == "rm f"
		size := m.attr("").Size
		for range 2 {
			wait()
			m.fails(Copy, saysSealed)
		}
		if m.attr("").Size != size {
			t.Errorf("after %q, the directory has another name, for good", change)
		}
	}
}

func TestASealedUnfinishedCopyIsNamed(t *testing.T) {
	m, wait := newArchiveMove(t, "echo a >f")
	killed := errors.New("killed")
	m.before = func(_ context.Context, args fsop.Args) error {
		if args.Kind() == fsop.KindWrite {
			return killed
		}
		return nil
	}
	m.fails(Copy, killed.Error())
	m.before = nil
	wait()
	m.fails(Copy, saysSealed)
}
