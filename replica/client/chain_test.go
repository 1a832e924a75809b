package client

import (
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/base/chain"
	"bfsd/internal/test/kit"
	"bfsd/replica/wire"
)

// The primary holds each request that one carrier brings, because the one before it is late.
func TestACarrierIsNotBlamedForAHeldRequest(t *testing.T) {
	const unlucky, held = 2, 300 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		c := g.connect(func(cfg *Config) { cfg.Carries = func(wire.Principal) bool { return true } })
		op := make([]byte, 20_000)
		for range 9 {
			mustInvoke(t, c, string(op), false)
		}
		var earlier *chain.Link
		carrier, holds := map[uint64]wire.ReplicaID{}, 0 // by request: the first replica that got it
		hold := func(to wire.ReplicaID, r *wire.Request) bool {
			first, known := carrier[r.Number]
			if !known {
				carrier[r.Number] = to
			}
			if to != 0 || !known || r.Full() {
				return false
			}
			if first != unlucky {
				earlier.End(time.Now())
				return false
			}
			holds++
			time.AfterFunc(held, func() {
				g.mu.Lock()
				defer g.mu.Unlock()
				earlier.End(time.Now())
				g.order(0, r)
			})
			return true
		}
		for range 18 {
			link := new(chain.Link)
			g.change(func() { earlier, g.lose = link, hold })
			_, err := c.Call(t.Context(), Operation{Op: op, After: link})
			kit.Must(t, err)
		}
		if avoided := c.members.Load().carriers.Avoided(); avoided > 0 || holds == 0 {
			t.Errorf("after %d held requests, a carrier was avoided %d times", holds, avoided)
		}
	})
}

// The backups would vouch for a repeated request, and it would execute too early.
func TestAHeldRequestIsRepeatedOnlyAfterTheOneBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(func(cfg *Config) { cfg.Draw = func() float64 { return 1 } })
		mustInvoke(t, c, "first", false)
		earlier, held, copies := new(chain.Link), true, 0
		g.change(func() {
			g.lose = func(_ wire.ReplicaID, r *wire.Request) bool {
				if held && string(r.Op) == "held" {
					copies++
				}
				return held
			}
		})
		time.AfterFunc(time.Minute, func() {
			g.change(func() { held = false })
			earlier.End(time.Now())
		})
		_, err := c.Call(t.Context(), Operation{Op: []byte("held"), After: earlier})
		kit.Must(t, err)
		if copies != 1 {
			t.Errorf("%d copies arrived while the request was held, want 1", copies)
		}
	})
}

// The call before has found the primary silent, so the next one need not find that out again.
func TestARequestBehindALostOneIsRepeatedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(func(cfg *Config) { cfg.Draw = func() float64 { return 1 } })
		mustInvoke(t, c, "first", false)
		const trip = time.Millisecond
		g.change(func() { g.mute[0], g.delay = true, func() time.Duration { return trip / 2 } })
		earlier := new(chain.Link)
		ended := make(chan time.Time, 1)
		go func() {
			_, err := c.Call(t.Context(), Operation{Op: []byte("lost"), Link: earlier})
			if err != nil {
				t.Error(err)
			}
			ended <- time.Now()
		}()
		synctest.Wait()
		_, err := c.Call(t.Context(), Operation{Op: []byte("behind it"), After: earlier})
		kit.Must(t, err)
		if later := time.Since(<-ended); later > 2*trip {
			t.Errorf("the second call ended %v after the first, want a round trip of %v", later, trip)
		}
	})
}

// The backups would vouch for a sample, and the primary would stop holding it. That matters only behind a
// large request, which takes another way.
func TestASmallRequestOfAChainIsASampleUnlessALargeOneIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 4).connect(func(cfg *Config) { cfg.Draw = func() float64 { return 0 } })
		begun := func(before *chain.Link, isLarge bool) *chain.Link {
			link := new(chain.Link)
			link.Follow(before, isLarge)
			link.Begin(chain.Name{Slot: 9, Number: 1})
			return link
		}
		ended := begun(nil, true)
		behindEnded := begun(ended, false)
		ended.End(time.Now())
		for name, test := range map[string]struct {
			after   *chain.Link
			samples uint64
		}{
			"a small one":                    {begun(nil, false), 1},
			"a large one":                    {begun(nil, true), 0},
			"a small one behind a large one": {begun(begun(nil, true), false), 0},
			"and after that has ended":       {behindEnded, 1},
		} {
			before := c.Stats().SentToAll
			_, err := c.Call(t.Context(), Operation{Op: []byte("page"), After: test.after, Link: new(chain.Link)})
			kit.Must(t, err)
			if samples := c.Stats().SentToAll - before; samples != test.samples {
				t.Errorf("behind %s, there are %d samples", name, samples)
			}
		}
	})
}
