package harness

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/transport"
)

// Status is the output of bfsd status --json.
type Status struct{ doctor.Report }

// Replica is one replica's part of a Status.
type Replica = doctor.Replica

// Files is a replica's report of the file system's usage.
func (r Status) Files() *observe.FileUse { return r.Replicas[0].Files }

// Up is the number of replicas that have started.
func (r Status) Up() (n int) {
	for _, one := range r.Replicas {
		if one.Up {
			n++
		}
	}
	return n
}

// Status returns what bfsd status --json would print for the cluster under dir. Tests poll it, so
// it starts no process. A slow replica does not count as down, so a frozen one delays it.
func (s *Site) Status(dir string) Status {
	s.T.Helper()
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	kit.Must(s.T, err)
	var dial transport.Dial
	if s.Network != nil {
		dial = s.Network.Dial
	}
	return Status{doctor.AskOver(s.T.Context(), dial, cluster, 30*time.Second)}
}

// AwaitEqualRoots waits until all replicas, except those given, have executed the same operations and have the same
// state.
func (s *Site) AwaitEqualRoots(dir string, except ...uint32) Status {
	s.T.Helper()
	var report Status
	Await(s.T, "equal roots", func() bool {
		report = s.Status(dir)
		kit.Must(s.T, Diverged(report.Replicas, except...))
		return EqualRoots(report, except...)
	}, func() string { return fmt.Sprintf("%+v", report) })
	return report
}

// Diverged returns an error if two replicas, other than those given, have different states after
// the same committed batch. A test must not wait that out: the wrong one would repair itself.
func Diverged(replicas []Replica, except ...uint32) error {
	after := map[uint64]*Replica{}
	for i := range replicas {
		r := &replicas[i]
		settled := r.Up && r.Root != "" && r.Committed > 0 && r.Executed == r.Committed
		if !settled || slices.Contains(except, r.ID) {
			continue
		}
		first := cmp.Or(after[r.Committed], r)
		if first.Root != r.Root {
			return fmt.Errorf("replicas %d and %d have different states after batch %d", first.ID, r.ID, r.Committed)
		}
		after[r.Committed] = first
	}
	return nil
}

// EqualRoots reports whether all replicas but those given are up, and have committed the same state.
func EqualRoots(report Status, except ...uint32) bool {
	var first *Replica
	for i := range report.Replicas {
		r := &report.Replicas[i]
		if slices.Contains(except, r.ID) {
			continue
		}
		first = cmp.Or(first, r)
		if !r.Up || r.Root != first.Root || r.Executed != first.Executed || r.Committed != r.Executed {
			return false
		}
	}
	return true
}
