package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// Change is a change of the replicas that f+1 of them report, so at least one correct one.
type Change struct {
	Replicas  int        `json:"replicas"` // of the next epoch
	Ordered   bool       `json:"ordered"`  // it can no longer be cancelled
	Newcomers []Newcomer `json:"newcomers,omitempty"`
}

// Newcomer is a machine that a change adds. Only Survey asks it for PID and Joining.
type Newcomer struct {
	observe.Planned
	ID      uint32           `json:"id"`
	PID     int              `json:"pid,omitempty"`
	Joining *observe.Joining `json:"joining,omitempty"` // nil: no newcomer answers at its address
}

// agreedChange returns nil unless f+1 replicas have the same plan. So no liar can invent a change,
// or make this machine connect to an address.
func (s Report) agreedChange() *Change {
	hasPlan := func(r *Replica) bool { return r.Up && r.Epoch != nil && r.Epoch.Plan != nil }
	for _, candidate := range s.where(hasPlan) {
		plan := s.Replicas[candidate].Epoch.Plan.Replicas
		agreed := func(holds func(*observe.EpochStatus) bool) bool {
			return s.Vouch(func(r *Replica) bool {
				return hasPlan(r) && slices.EqualFunc(r.Epoch.Plan.Replicas, plan, samePlace) && holds(r.Epoch)
			})
		}
		if !agreed(func(*observe.EpochStatus) bool { return true }) {
			continue
		}
		c := &Change{Replicas: len(plan), Ordered: agreed(func(e *observe.EpochStatus) bool { return e.Ending })}
		for id, p := range plan {
			if p.New {
				p.Offered = agreed(func(e *observe.EpochStatus) bool { return e.Plan.Replicas[id].Offered })
				c.Newcomers = append(c.Newcomers, Newcomer{Planned: p, ID: uint32(id)})
			}
		}
		return c
	}
	return nil
}

// samePlace ignores offers, which correct replicas execute at different moments.
func samePlace(a, b observe.Planned) bool {
	a.Offered = b.Offered
	return a == b
}

func (c *Change) askNewcomers(ctx context.Context, timeout time.Duration) {
	var wg sync.WaitGroup
	for i := range c.Newcomers {
		n := &c.Newcomers[i]
		wg.Go(func() {
			if r := ask(ctx, nil, "", n.Status, timeout, time.Now); r.Joins() {
				n.PID, n.Joining = r.PID, r.Epoch.Joining
			}
		})
	}
	wg.Wait()
}

// Progress says how far the newcomer is.
func (n *Newcomer) Progress() string {
	switch {
	case n.Joining == nil:
		return "does not answer"
	case !n.Joining.Admitted:
		return "waits for the replicas to accept its key"
	case n.Offered && n.Joining.Recent:
		return "is ready"
	case n.Offered:
		return "has the files, and fetches their changes"
	}
	return "has fetched " + terminal.Size(n.Joining.Bytes)
}

func (s Report) changeText() string {
	state := "planned"
	if s.Change.Ordered {
		state = "about to begin"
	}
	return fmt.Sprintf("epoch %d with %d replicas is %s", s.Epoch+1, s.Change.Replicas, state)
}

// changeFaults describes the change in progress, and who holds it up.
func (s Report) changeFaults(cluster *config.Cluster) []Finding {
	if s.Change == nil {
		return nil
	}
	lines, advice := []string{s.changeText()}, "To finish the change, repeat its bfsd member command without --prepare, unless that still runs. bfsd member cancel drops the plan."
	if s.Change.Ordered {
		advice = "The replicas finish it by themselves. Keep the old and the new ones running."
	}
	for _, n := range s.Change.Newcomers {
		lines = append(lines, fmt.Sprintf("the new replica %d at %s %s", n.ID, n.Peer, n.Progress()))
	}
	found := []Finding{{Severity: Warning, About: "change", What: strings.Join(lines, "\n"), Advice: advice}}
	for _, r := range s.Replicas {
		if r.Up && r.Epoch != nil && r.Epoch.NoOffer != "" {
			what := "it does not agree to the change, and says: " + terminal.Quote(fmt.Sprintf("%.300s", r.Epoch.NoOffer))
			found = append(found, Finding{Severity: Warning, About: fmt.Sprintf("replica %d", r.ID), What: what, Advice: "Look into its log, and compare its cluster.toml with the operator's."})
		}
	}
	for _, g := range s.gateways(cluster) {
		if g.Refuses != "" {
			found = append(found, Finding{Severity: Warning, About: g.about(), What: "it cannot follow the change: " + g.Refuses, Advice: "Restart it with the operator's cluster.toml."})
		}
	}
	return found
}

// excused reports whether Options.ExcuseReplaced applies to a replica.
func (x *examination) excused(s *Report, id int) bool {
	if !x.ExcuseReplaced || s.Change == nil || s.Replicas[id].Error == "" {
		return false
	}
	return slices.ContainsFunc(s.Change.Newcomers, func(n Newcomer) bool { return int(n.ID) == id })
}

// onlyExcusedMissing reports whether some replicas are excused, and all others work.
func (x *examination) onlyExcusedMissing(s *Report) bool {
	excused := s.where(func(r *Replica) bool { return x.excused(s, int(r.ID)) })
	return len(excused) > 0 && s.Verdict.Working+len(excused) == len(s.Replicas)
}
