package transport

import (
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// withClones gives a test a function that starts a gateway's process on a machine, always with one key.
func withClones(t *testing.T, test func(t *testing.T, start func(machine string) *Transport)) {
	newGroup(t, 4, "gateway").simulate(t, func(t *testing.T, g *group) {
		for i := range uint32(4) {
			g.start(t, replicaP(i), func(wire.Principal, []byte) {})
		}
		test(t, func(machine string) *Transport {
			g.quick = func(c *Config) {
				c.Lasting, c.RetryMin, c.RetryMax = true, time.Second, 4*time.Second
				c.Dial = g.network.Machine(machine).Start().Dial
			}
			process := g.start(t, clientP(100), func(wire.Principal, []byte) {})
			time.Sleep(100 * time.Millisecond)
			return process
		})
	})
}

func TestAForgottenCloneDoesNotTakeTheKeyAtARestart(t *testing.T) {
	tier.Slow(t)
	withClones(t, func(t *testing.T, start func(string) *Transport) {
		original, clone := start("10.0.0.1"), start("10.0.0.2")
		for _, c := range []struct{ runs, away time.Duration }{{10 * time.Second, 20 * time.Second}, {2 * time.Minute, 2 * time.Minute}} {
			time.Sleep(c.runs)
			original.Close()
			time.Sleep(c.away)
			original = start("10.0.0.1")
			time.Sleep(5 * time.Second)
			if links := connections(original); links != 4 {
				t.Fatalf("after %v away, the original has %d links", c.away, links)
			}
		}
		for _, p := range clone.Stats().Peers {
			if p.Links > 0 || !p.KeyTaken {
				t.Errorf("%v has served the clone %d times, or has not told it why not", p.Peer, p.Links)
			}
		}
	})
}

func TestAGatewayThatHasMovedGetsItsKey(t *testing.T) {
	tier.Slow(t)
	withClones(t, func(t *testing.T, start func(string) *Transport) {
		start("10.0.0.1").Close()
		second := start("10.0.0.2")
		if links := connections(second); links != 4 {
			t.Fatalf("a machine that was never refused has %d links", links)
		}
		third := start("10.0.0.3")
		time.Sleep(20 * time.Second)
		second.Close()
		time.Sleep(reservedMin + 5*time.Second)
		if links := connections(third); links != 4 {
			t.Fatalf("a machine that started before the old one stopped has %d links", links)
		}
		third.Close()
		if links := connections(start("10.0.0.3")); links != 4 {
			t.Errorf("after a restart it has %d links", links)
		}
	})
}

func TestAShortTrialDoesNotDelayALaterMove(t *testing.T) {
	withClones(t, func(t *testing.T, start func(string) *Transport) {
		old, trial := start("10.0.0.1"), start("10.0.0.2")
		time.Sleep(10 * time.Second)
		trial.Close()
		time.Sleep(2 * time.Minute)
		old.Close()
		time.Sleep(reservedMin + time.Second)
		if links := connections(start("10.0.0.2")); links != 4 {
			t.Errorf("the new machine has %d links", links)
		}
	})
}
