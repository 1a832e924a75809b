package pbft

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
)

// A replica that may not vote gets only 2f COMMITs for what it has missed, if another one is down.
func TestLazyVotes_aCrashedReplicaReturnsWhileAnotherIsDown(t *testing.T) {
	tier.Slow(t)
	for down := range 3 {
		t.Run(fmt.Sprint("replica ", down), func(t *testing.T) {
			c := newLazyGroup(t)
			c.call(1)
			c.pass(100 * millisecond)
			c.nodes[3].crash()
			c.call(2)
			c.pass(100 * millisecond)
			c.nodes[down].crash()
			c.nodes[3].start()
			c.pass(60_000 * millisecond)
			if info := c.nodes[3].core.Info(); !info.Active || info.Committed < 2 {
				t.Errorf("after an idle minute: view %d, active %t, committed %d of 2", info.View, info.Active, info.Committed)
			}
		})
	}
}

// Without calls no timer runs, and bfsd wait must return all the same.
func TestLazyVotes_anIdleGroupVotesAgain(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(100) {
		rng, c := rand.New(rand.NewPCG(seed, 0)), newLazyGroup(t)
		var story []string
		number, down := uint64(0), -1
		for range 6 {
			id, what := rng.IntN(4), rng.IntN(4)
			switch {
			case what == 0 || number == 0:
				for range 1 + rng.IntN(6) {
					number++
					c.call(number)
				}
				story = append(story, fmt.Sprint("calls up to ", number))
			case what == 1 && id != down:
				c.nodes[id].crash()
				if down >= 0 {
					c.nodes[down].start()
				}
				down, story = id, append(story, fmt.Sprint("only down: ", id))
			case id != down:
				c.cutPower(id)
				story = append(story, fmt.Sprint("crash of ", id))
			}
			c.pass(rng.Int64N(3) * 100 * millisecond)
		}
		votes := func() bool {
			for id, n := range c.nodes {
				if id != down && !n.core.Info().Active {
					return false
				}
			}
			return true
		}
		for began := c.now; !votes() && c.now-began < 100*c.cfg.ViewChangeTimeout; {
			c.pass(100 * millisecond)
		}
		if !votes() {
			t.Errorf("seed %d: not all vote after %q", seed, story)
			for id, n := range c.nodes {
				if id != down {
					i := n.core.Info()
					t.Log(id, "view", i.View, "active", i.Active, n.core.active, "executed", i.Executed, "committed", i.Committed, "low", i.Low, n.core.status.heard)
				}
			}
		}
	}
}

// One replica has lost its disk, which is the one fault. Another is killed and started meanwhile.
func TestLazyVotes_aCrashBesideALostDisk(t *testing.T) {
	tier.Slow(t)
	for i := range 32 {
		lost, crashed, idle := i%4, i/4%4, i >= 16
		if lost == crashed {
			continue
		}
		t.Run(fmt.Sprint(lost, crashed, idle), func(t *testing.T) {
			c := newLazyGroup(t)
			c.call(1)
			c.pass(100 * millisecond)
			c.nodes[crashed].crash()
			c.call(2)
			c.pass(100 * millisecond)
			c.nodes[lost].crash()
			c.nodes[lost].forget(true, false)
			c.nodes[lost].start()
			c.nodes[crashed].start()
			if !idle {
				c.callWithin(3, 4)
			}
			c.pass(20_000 * millisecond)
			for id, n := range c.nodes {
				if info := n.core.Info(); !info.Active || info.Doubt {
					t.Errorf("replica %d: view %d, active %t, in doubt %t", id, info.View, info.Active, info.Doubt)
				}
			}
		})
	}
}
