//go:build byzantine

package server_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// Of four replicas one more may fail only if the faults have healed, so there are seven as well.
func TestStatusTellsHowManyMayFail(t *testing.T) {
	faults := []string{"behind", "dead", "lying", "wiped", "frozen", "hung", "full", "sound"}
	usual := []string{"4 behind dead", "4 dead wiped", "4 lying sound", "4 wiped sound", "7 behind lying", "7 dead wiped"}
	usual = append(usual, "4 dead dead", "4 dead hung", "4 frozen full", "4 hung sound")
	for _, n := range []int{4, 7} {
		for i, first := range faults {
			for _, second := range faults[i:] {
				if n == 4 && second == "behind" {
					continue // the other two cannot get ahead
				}
				if first == "full" && second == "full" {
					continue // two full disks make the file system full
				}
				name := fmt.Sprint(n, " ", first, " ", second)
				t.Run(name, func(t *testing.T) {
					if !slices.Contains(usual, name) {
						tier.Hours(t)
					}
					var seen scene
					simulateGroup(t, n, nil, func(t *testing.T, s *site) { seen = tryMix(t, s, first, second) })
					if !t.Failed() && !slices.Contains(seen.faults, "lying") { // a lie shows only over time
						t.Run("alerts", func(t *testing.T) {
							tier.Long(t)
							seen.expectAlerts(t)
						})
					}
				})
			}
		}
	}
}

// tryMix gives the first replicas these faults, and stops others as long as status allows it. It
// returns what could be seen before that.
func tryMix(t *testing.T, s *site, faults ...string) scene {
	s.startAll()
	defer s.thawDisks()
	s.inflict(faults)
	wrote := make(chan error, 1)
	go func() { wrote <- s.mkdir(s.desk.Member, "beside the faults") }()
	time.Sleep((server.StallLooks + 4) * time.Second) // of simulated time
	seen := s.look(faults)
	v := seen.report.Verdict
	// A fetching replica votes, and one in doubt replies. Together they may get a write through
	// between view changes, on which nobody should rely.
	limps := s.Cluster.F() == 1 && slices.Equal(faults, []string{"behind", "wiped"})
	if err := <-wrote; v.Serves() && err != nil || !v.Serves() && err == nil && !limps {
		t.Fatalf("a write ends with %v, but the verdict is %+v", err, v)
	}
	seen.expectText(t, s)
	for id := len(s.Replicas) - 1; v.Spare > 0; id-- {
		s.Must(s.Replicas[id].Stop())
		s.work(s.desk.Member, 1)
		v = s.verdict()
	}
	return seen
}

func TestStatusTellsOfALiarThatOnlyAGatewayHasSeen(t *testing.T) {
	t.Setenv("BFSD_BYZANTINE", "2=lie")
	simulate(t, func(_ *testing.T, s *site) {
		s.Cluster.Tunables.CheckpointInterval = 128 // a checkpoint would expose it to the replicas
		s.startAll()
		s.Await(func() error {
			if v := s.verdict(); v.Spare != 0 || !v.Replicas[2].Is(verdict.Contradicted) {
				return fmt.Errorf("the verdict is %+v", v)
			}
			return nil
		})
	})
}

func (s *site) verdict() verdict.Verdict {
	return doctor.AskOver(s.t.Context(), s.Dial, s.Cluster, time.Second).Verdict
}

// inflict lets all faults begin at the same moment, so that no quorum need have seen either.
func (s *site) inflict(faults []string) {
	var liars []string
	for id, fault := range faults {
		if fault == "behind" {
			s.Must(s.Replicas[id].Stop())
		}
	}
	if slices.Contains(faults, "behind") {
		s.getAhead()
	}
	for id, fault := range faults {
		if fault != "sound" && fault != "hung" && fault != "full" {
			s.Must(s.Replicas[id].Stop())
		}
		if fault == "lying" {
			liars = append(liars, fmt.Sprint(id, "=lie"))
		}
	}
	s.t.Setenv("BFSD_BYZANTINE", strings.Join(liars, ","))
	for id, fault := range faults {
		switch m := s.Replicas[id]; fault {
		case "behind":
			s.runOnSlowLinks(m)
		case "frozen":
			s.holdPorts(m)
		case "hung":
			m.Disk.Set(func(d *crashdisk.State) { d.Stalled = true })
		case "full":
			m.Disk.Set(func(d *crashdisk.State) { d.Free = 0 })
		case "lying":
			s.run(s.Cluster, m)
		case "wiped":
			wipeStore(m)
			s.run(s.Cluster, m)
		}
	}
}

func (s *site) thawDisks() {
	for _, m := range s.Replicas {
		m.Disk.Set(func(d *crashdisk.State) { d.Stalled = false })
	}
}

// holdPorts makes a stopped replica look like a frozen process: the kernel accepts connections, and
// nobody reads them.
func (s *site) holdPorts(m *world.Replica) {
	kernel := m.Machine.Start()
	s.t.Cleanup(func() { kernel.Kill(false) })
	for _, addr := range []string{s.Cluster.Replicas[m.ID].Peer, m.StatusPage} {
		must(kernel.Listen(addr))(s.t)
	}
}

// getAhead writes more than slow links carry during the test, in more batches than the log keeps.
func (s *site) getAhead() {
	ctx, data := s.Context(), make([]byte, 16<<20)
	rand.Read(data)
	c, root := s.desk.Mount()
	must(c.WriteFile(ctx, root, "large", data, 0o644))(s.t)
	s.work(s.desk.Member, 3*int(s.Cluster.Tunables.CheckpointInterval))
	s.AwaitEqual() // one with a slow disk may have fallen behind, too
}

// runOnSlowLinks lets a replica get 160 kB a second from each other member. A simulated line has one
// queue, in which a keep-alive can wait behind 256 KiB of another connection. That must take
// less than the 2 s after which a silent connection is closed, or status reports a second fault.
func (s *site) runOnSlowLinks(m *world.Replica) {
	for _, from := range s.Machines {
		if from != m.Machine {
			s.Net.Set(from, m.Machine, func(l *simnet.Line) { l.Rate = 160e3 })
		}
	}
	s.run(s.Cluster, m)
}
