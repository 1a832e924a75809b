package observe

import (
	"slices"
	"sync"
	"time"

	"bfsd/replica/pbft"
)

// Occurrence is a protocol event that an operator may want to see.
type Occurrence struct {
	AtMs   int64  `json:"at_ms"` // Unix time; the latest if Count > 1
	Event  string `json:"event"`
	View   uint64 `json:"view"`
	Seq    uint64 `json:"seq,omitempty"`
	About  int64  `json:"about"` // the responsible replica; -1: none
	Reason string `json:"reason,omitempty"`
	Count  uint64 `json:"count"` // consecutive repetitions
}

// Suspicion counts one kind of misbehaviour seen from another replica.
type Suspicion struct {
	Replica uint32 `json:"replica"`
	What    string `json:"what"`
	Count   uint64 `json:"count"`
	LastMs  int64  `json:"last_ms"`       // Unix time
	Seq     uint64 `json:"seq,omitempty"` // the batch that the last one concerned, if any
}

// Grave reports whether the suspicion shows a fault. A correct replica on a busy machine, or with a wrong clock, causes the others, too.
func (s Suspicion) Grave() bool { return s.What != "slow_primary" && s.What != "bad_choice" }

// chronicle keeps the latest occurrences and the suspicions against each replica. A faulty replica cannot make it grow:
// repetitions are counted, and old entries are dropped.
type chronicle struct {
	mu          sync.Mutex
	occurrences []Occurrence // the newest last
	suspicions  []Suspicion
	links       map[uint32]bool // by replica: whether it was linked
}

const occurrencesKept = 128

// accusing events are the fault of the replica that they name.
var accusing = []pbft.TraceEvent{
	pbft.TraceEquivocation, pbft.TraceBadNewView, pbft.TraceBadProposal, pbft.TraceBadChoice, pbft.TraceDivergence, pbft.TraceSlowPrimary,
}

// suspectRefused: a message did not decode or did not prove its origin.
const suspectRefused = "refused_message"

// routine events belong to the normal case, or repeat with every batch.
var routine = []pbft.TraceEvent{pbft.TracePrepared, pbft.TraceCommitted, pbft.TraceAdopted, pbft.TraceStable, pbft.TraceUnauthentic}

func (c *chronicle) note(e pbft.Trace, now time.Time) {
	if slices.Contains(routine, e.Event) {
		return
	}
	o := Occurrence{
		AtMs: now.UnixMilli(), Event: e.Event.String(), View: uint64(e.View), Seq: uint64(e.Seq), About: -1, Count: 1,
	}
	if slices.Contains(accusing, e.Event) || e.Event == pbft.TraceNewView {
		o.About = int64(e.Replica)
	}
	if e.Reason != pbft.ReasonNone {
		o.Reason = e.Reason.String()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(o)
}

// retract removes the latest occurrence of an event.
func (c *chronicle) retract(e pbft.TraceEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, o := range slices.Backward(c.occurrences) {
		if o.Event == e.String() {
			c.occurrences = slices.Delete(c.occurrences, i, i+1)
			return
		}
	}
}

// linked records that a link was lost or came back. The first connection is not an event.
func (c *chronicle) linked(replica uint32, up bool, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, known := c.links[replica]
	if c.links == nil {
		c.links = map[uint32]bool{}
	}
	if known || up {
		c.links[replica] = up
	}
	if !known || before == up {
		return
	}
	o := Occurrence{AtMs: now.UnixMilli(), Event: LinkLost, About: int64(replica), Count: 1}
	if up {
		o.Event = LinkBack
	}
	c.add(o)
}

// Events of the links, not of the protocol.
const (
	LinkLost = "link lost"
	LinkBack = "link back"
)

// add appends an occurrence, or counts a repetition. The mutex is held.
func (c *chronicle) add(o Occurrence) {
	if k := len(c.occurrences); k > 0 {
		last := &c.occurrences[k-1]
		if last.Event == o.Event && last.About == o.About && last.View == o.View && last.Reason == o.Reason {
			last.Count++
			last.AtMs, last.Seq = o.AtMs, o.Seq
			return
		}
		if k == occurrencesKept {
			c.occurrences = slices.Delete(c.occurrences, 0, 1)
		}
	}
	c.occurrences = append(c.occurrences, o)
}

func (c *chronicle) suspect(replica uint32, what string, seq uint64, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.suspicions {
		if s := &c.suspicions[i]; s.Replica == replica && s.What == what {
			s.Count++
			s.LastMs, s.Seq = now.UnixMilli(), seq
			return
		}
	}
	c.suspicions = append(c.suspicions, Suspicion{Replica: replica, What: what, Count: 1, LastMs: now.UnixMilli(), Seq: seq})
}

func (c *chronicle) read() ([]Occurrence, []Suspicion) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.occurrences), slices.Clone(c.suspicions)
}
