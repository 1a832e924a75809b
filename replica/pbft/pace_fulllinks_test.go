package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/internal/missing"
	"bfsd/replica/wire"
)

// linksNeed tells all replicas how long their links need for a MiB.
func (c *cluster) linksNeed(perMiB int64) {
	for _, n := range c.nodes {
		n.inflow = func() missing.Inflow { return missing.Inflow{MiB: perMiB} }
	}
}

// offerMiB makes a request of that size.
func (s *scene) offerMiB(client wire.ClientID, slot wire.Slot) {
	s.number++
	s.request(s.keys.Request(client, slot, s.number, 0, 0, make([]byte, 1<<20)), s.all()...)
}

// fillLinks executes so many MiB in much less time than the links need for them.
func (s *scene) fillLinks(perMiB int64, mib int) {
	s.linksNeed(perMiB)
	s.wait(5 * millisecond)
	for range mib {
		s.offerMiB(bob, 0)
		s.wait(millisecond)
	}
	s.wait(10 * millisecond)
}

// confirms reports whether a message can tell replica 3 that a batch has committed. The primary's
// STATUS alone cannot, and shows that it is alive.
func (e envelope) confirms() bool {
	backupsStatus := e.is(wire.KindStatus) && !e.fromPrimary()
	return e.to.ID == 3 && (backupsStatus || e.is(wire.KindCommit, wire.KindDecided))
}

// fromPrimary reports whether the first primary has sent a message.
func (e envelope) fromPrimary() bool { return e.from == wire.ReplicaID(0).Principal() }

// endsSilence reports whether a message confirms, or lets replica 3 hear the first primary.
func (e envelope) endsSilence() bool { return e.confirms() || (e.to.ID == 3 && e.fromPrimary()) }

func TestFullLinksEndNoView(t *testing.T) {
	tier.Slow(t)
	for name, script := range map[string]func(s *scene){
		"a long wait": func(s *scene) {
			s.delay(1500*millisecond, envelope.confirms)
			s.calls(1)
		},
		"a silent primary": func(s *scene) {
			s.delay(800*millisecond, envelope.endsSilence)
			s.calls(1)
		},
		"late proposals": func(s *scene) {
			s.delay(150*millisecond, envelope.proposes)
			s.calls(8)
		},
		"the next request of a slot": func(s *scene) {
			s.delay(1500*millisecond, envelope.confirms)
			s.calls(1)
			s.wait(1200 * millisecond)
			s.delay(300*millisecond, envelope.endsSilence)
			s.wait(millisecond)
			s.calls(1)
		},
		"a request behind a late batch": func(s *scene) {
			s.delay(2000*millisecond, envelope.confirms)
			s.ask(bob, 0)
			s.wait(1700 * millisecond)
			s.delay(300*millisecond, envelope.endsSilence)
			s.wait(millisecond)
			s.calls(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, 1)
			s.fillLinks(200*millisecond, 10)
			script(s)
			s.mustReach(0, 2000*millisecond)
			if s.blames > 0 {
				s.tb.Error("a replica wishes for the next view, which a faulty one can then begin")
			}
		})
	}
}

// The timeout is 500 ms.
func TestFullLinksKeepAFaultyPrimaryBriefly(t *testing.T) {
	tier.Slow(t)
	replaced := func(s *scene, within int64) {
		s.ask(alice, s.all()...)
		s.mustReach(1, within)
	}
	play(t, 1, map[string]func(s *scene){
		"it proposes nothing": func(s *scene) {
			s.fillLinks(20*millisecond, 50)
			s.delay(never, func(e envelope) bool { return e.proposes() && e.fromPrimary() })
			replaced(s, (500+32*20*3/4)*millisecond)
		},
		"the links are fast again": func(s *scene) {
			s.fillLinks(1000*millisecond, 10)
			s.linksNeed(10 * millisecond)
			s.delay(never, func(e envelope) bool { return e.proposes() && e.fromPrimary() })
			replaced(s, 3*500*millisecond)
		},
		"it says nothing": func(s *scene) {
			s.fillLinks(100*millisecond, 10)
			s.delay(never, envelope.fromPrimary)
			replaced(s, (500+3*100)*millisecond)
		},
		"it dies while a request waits": func(s *scene) {
			s.fillLinks(100*millisecond, 30)
			s.delay(never, func(e envelope) bool { return e.proposes() && e.fromPrimary() })
			s.ask(alice, s.all()...)
			s.wait(200 * millisecond)
			s.delay(never, envelope.fromPrimary)
			s.mustReach(1, (500+3*100)*millisecond)
		},
		"its client leaves bodies": func(s *scene) {
			s.linksNeed(100 * millisecond)
			s.delay(never, func(e envelope) bool { return e.proposes() && e.fromPrimary() })
			for slot := range wire.Slot(10) {
				s.offerMiB(mallory, slot)
			}
			replaced(s, 520*millisecond)
		},
	}, func(*scene) {})
}
