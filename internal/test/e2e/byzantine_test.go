package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// faulty describes at most f faulty replicas, each with its own kind of fault.
type faulty struct {
	replicas int
	kinds    map[uint32]string
	killed   int // the replica that is killed during the work; -1: none
}

func (f faulty) String() string {
	var names []string
	for i := range uint32(f.replicas) {
		if kind := f.kinds[i]; kind != "" {
			names = append(names, fmt.Sprintf("replica %d: %s", i, kind))
		}
		if int(i) == f.killed {
			names = append(names, fmt.Sprintf("replica %d: killed", i))
		}
	}
	return strings.Join(names, ", ")
}

// environment is the value of BFSD_BYZANTINE.
func (f faulty) environment() string {
	var entries []string
	for i := range uint32(f.replicas) {
		if kind := f.kinds[i]; kind != "" {
			entries = append(entries, fmt.Sprintf("%d=%s", i, kind))
		}
	}
	return strings.Join(entries, ",")
}

func (f faulty) ids() []uint32 {
	var ids []uint32
	for i := range uint32(f.replicas) {
		if f.kinds[i] != "" || int(i) == f.killed {
			ids = append(ids, i)
		}
	}
	return ids
}

// has reports whether a replica has one of these faults.
func (f faulty) has(id uint32, kinds ...string) bool { return slices.Contains(kinds, f.kinds[id]) }

// faults are, for four replicas, each kind at the first primary and at a backup. Of seven replicas two are faulty in
// different ways: the first primary and the second, the first primary and a backup, or two backups.
func faults() []faulty {
	var all []faulty
	for _, kind := range []string{"mute", "equivocate", "lie", "wrong-digest", "slow"} {
		all = append(all, faulty{4, map[uint32]string{0: kind}, -1})
		if kind != "slow" { // only a primary can be slow
			all = append(all, faulty{4, map[uint32]string{2: kind}, -1})
		}
	}
	for _, kinds := range []map[uint32]string{
		{0: "equivocate", 3: "lie"},
		{0: "lie", 1: "equivocate"},
		{0: "mute", 1: "equivocate"},
		{0: "equivocate", 1: "mute"},
		{0: "wrong-digest", 4: "lie"},
		{2: "lie", 5: "wrong-digest"},
		{0: "slow", 2: "lie"},
	} {
		all = append(all, faulty{7, kinds, -1})
	}
	return append(all, faulty{7, map[uint32]string{3: "lie"}, 0}, faulty{7, map[uint32]string{1: "equivocate"}, 0})
}

// While f replicas are faulty, a tree is copied through a kernel mount and read back. No call fails, no byte is wrong,
// and the correct replicas end with the same state.
func TestFaultyReplicasAreNotNoticedThroughAKernelMount(t *testing.T) {
	takeTurn(t)
	for _, f := range faults() {
		t.Run(fmt.Sprintf("of %d, %v", f.replicas, f), func(t *testing.T) {
			switch {
			case f.replicas == 4 && f.has(0, "lie"):
			case f.replicas == 4 && f.kinds[0] != "":
				tier.Long(t)
			default:
				tier.Hours(t)
			}
			f.test(t)
		})
	}
}

func (f faulty) test(t *testing.T) {
	s, dir := harness.NewSite(t), t.TempDir()
	s.Build.Tag, s.Env = "byzantine", []string{"BFSD_BYZANTINE=" + f.environment()}
	harness.StartUp(s, dir, "--replicas", fmt.Sprint(f.replicas))
	g := s.Guest()
	mnt := s.Mount(g, harness.Port)
	tree := tier.Stretch("errors", "go/ast")
	if f.has(0, "slow") { // each batch takes four fifths of the view-change timeout
		tree = tier.Stretch("cmp", "errors")
	}
	work := startCopies(s, g, mnt, tree, "copy", rest())
	if f.killed >= 0 {
		harness.SignalReplica(t, dir, uint32(f.killed), syscall.SIGKILL)
		work.awaitRounds(1)
	}
	for id := range f.kinds {
		if f.has(id, "lie") {
			awaitSuspicion(s, dir, id)
		}
	}
	work.stop()
	work.compare()
	report := s.AwaitEqualRoots(dir, f.ids()...)
	// An equivocating primary may stay: two of three backups agree on its proposal, and the third catches up.
	if (f.has(0, "mute") || f.killed == 0) && report.View == 0 {
		t.Error("a primary that is mute or dead still leads")
	}
}

// awaitSuspicion waits until another replica has noticed a liar, which shows that it does lie.
func awaitSuspicion(s *harness.Site, dir string, liar uint32) {
	s.T.Helper()
	harness.Await(s.T, "the lies to be seen", func() bool {
		for _, r := range s.Status(dir).Replicas {
			for _, suspicion := range r.Suspicions {
				if suspicion.Replica == liar && r.ID != liar {
					return true
				}
			}
		}
		return false
	}, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })
}
