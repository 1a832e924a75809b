package lease

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// A follower that has never answered a recall gets no promise, so however many there are, nobody waits for them.
func TestManySilentFollowersDelayOthersForAShareOfTheTime(t *testing.T) {
	now := 10 * term
	g := promising(now, func(wire.ClientID, *wire.Promise) {})
	const faulty = 40
	delayed, all, asked := int64(0), int64(0), [faulty]uint64{}
	for writes := range 400 {
		// One of them that gets a promise is enough for each write.
		for i := range faulty {
			if len(g.Counts(now).Followers) == 0 {
				asked[i]++
				g.Follow(&wire.Follow{Client: wire.ClientID(200 + i), Life: 1, Number: asked[i]}, 1, now)
			}
		}
		began := now
		r := &wire.Request{Client: peer, Number: uint64(writes + 1)}
		g.Executed(r, 0, wire.Seq(writes+1), now, Effects{Extent: Objects})
		g.Flush(now)
		left := g.Reply(&wire.Reply{Client: peer, Number: r.Number}, now)
		for !left {
			now += term / 50
			g.Tick(now)
			g.Released(now, func(*wire.Reply) { left = true })
		}
		delayed += now - began
		now += term / 500 // a write every millisecond
		all += now - began
	}
	t.Logf("400 writes, each after 1 ms, took %d terms; replies were held back for %d%% of the time", all/term, 100*delayed/all)
	if 2*delayed > all {
		t.Errorf("%d faulty followers delay each write by %d%% of a term", faulty, delayed*100/400/term)
	}
}

// These followers answer recalls, but late once they have a promise. Each delays others once, and after that all together for a small
// share of the time. A correct follower goes on meanwhile.
func TestManyLateFollowersDelayOthersForAShareOfTheTime(t *testing.T) {
	tier.Slow(t)
	for _, late := range []int64{term / 50, term / 4, 2 * term} {
		const faulty = 40
		now := 10 * term
		type follower struct {
			asked    uint64
			promised bool
			lets     int64 // when it lets go; 0: it has no reason
		}
		var all [faulty + 1]follower // the last one is correct
		g := promising(now, func(to wire.ClientID, m *wire.Promise) {
			f := &all[to-200]
			if !m.Recall {
				f.promised = true
			} else if f.lets == 0 {
				if f.lets = now; f.promised && to != 200+faulty {
					f.lets += late
				}
			}
		})
		delayed, followed, writes, began := int64(0), 0, 0, int64(0)
		for ; now < 3000*term; writes++ {
			if now > 1000*term && began == 0 {
				began, delayed, followed, writes = now, 0, 0, 0
			}
			for i := range all { // of the faulty ones, one with a promise is enough
				f := &all[i]
				if i == faulty || (g.awaited == 0 && !all[(i+faulty-1)%faulty].promised) {
					f.asked++
					g.Follow(&wire.Follow{Client: wire.ClientID(200 + i), Life: 1, Number: f.asked}, 1, now)
				}
			}
			if all[faulty].promised {
				followed++
			}
			since := now
			r := &wire.Request{Client: peer, Number: uint64(now)}
			g.Executed(r, 0, wire.Seq(now), now, Effects{Extent: Objects})
			g.Flush(now)
			for left := g.Reply(&wire.Reply{Client: peer, Number: r.Number}, now); ; now += term / 500 {
				for i := range all {
					if f := &all[i]; f.lets > 0 && now >= f.lets {
						g.Follow(&wire.Follow{Client: wire.ClientID(200 + i), Life: 1, LetGo: f.asked}, 1, now)
						f.lets, f.promised = 0, false
					}
				}
				g.Tick(now)
				g.Released(now, func(*wire.Reply) { left = true })
				if left {
					break
				}
			}
			delayed += now - since
			now += term / 10
		}
		t.Logf("late by %d: replies were held back for %.1f%% of the time; the correct follower had a promise at %d of %d writes", late, float64(100*delayed)/float64(now-began), followed, writes)
		if 10*delayed > now-began {
			t.Errorf("%d followers that let go after %d delay others for %d%% of the time", faulty, late, 100*delayed/(now-began))
		}
		if 2*followed < writes {
			t.Errorf("the correct follower had a promise at %d of %d writes", followed, writes)
		}
	}
}
