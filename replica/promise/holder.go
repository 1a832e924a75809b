package promise

import (
	"slices"

	"bfsd/replica/wire"
)

// Holder counts one client's promises. The client may answer reads from its copy while 2f+1 replicas promise that they
// have shown nobody a change that the copy lacks.
type Holder struct {
	self   wire.ClientID
	life   uint64
	f      int
	quorum int
	term   int64

	number uint64 // of the last FOLLOW
	sent   [sentKept]question
	grants []grant // by replica

	epoch   uint64   // counts the times when the copy became useless
	since   wire.Seq // the copy has all changes of other clients up to this batch
	reached wire.Seq // the group has executed this batch
	began   int64    // when the epoch began
	quiet   int64    // the pause after the last epoch
	until   int64    // the end of that pause
	recalls uint64
}

// question is a FOLLOW without LetGo.
type question struct {
	number uint64
	at     int64
}

// grant is a replica's latest promise.
type grant struct {
	number  uint64 // 0: none
	at      int64  // when the client asked for it
	changed wire.Seq
	letGo   uint64 // promises up to this number do not count
}

const (
	// sentKept is the number of questions whose answers still count.
	sentKept = 8
	// questions is how often a client asks within a term.
	questions = 5
	// The pause after an epoch is between a term / quietMin and quietMax terms long. It doubles after an epoch that was not
	// worthwhile times as long, and halves after others.
	quietMin   = 32
	quietMax   = 16
	worthwhile = 4
)

// NewHolder makes the Holder of a client. life is the smallest number of the requests that it will make.
func NewHolder(self wire.ClientID, life uint64, n int, term int64) *Holder {
	f := (n - 1) / 3
	return &Holder{self: self, life: life, f: f, quorum: 2*f + 1, term: term, grants: make([]grant, n), quiet: term / quietMin}
}

// Ask returns the FOLLOW that is due for all replicas; nil if none is. Call it often while there are reads.
func (h *Holder) Ask(now int64) *wire.Follow {
	last := &h.sent[h.number%sentKept]
	if now < h.until || h.number > 0 && now-last.at < h.term/questions {
		return nil
	}
	h.number++
	h.sent[h.number%sentKept] = question{h.number, now}
	return &wire.Follow{Client: h.self, Life: h.life, Number: h.number}
}

// Hear handles a PROMISE. It returns the FOLLOW that lets go, if that replica asked for it.
func (h *Holder) Hear(m *wire.Promise, now int64) *wire.Follow {
	if m.Life != h.life || m.Number > h.number {
		return nil
	}
	if m.Recall {
		return h.Recalled(m.Replica, m.Number, now)
	}
	g := &h.grants[m.Replica]
	asked := h.sent[m.Number%sentKept]
	if asked.number != m.Number || m.Number <= g.letGo || m.Number <= g.number {
		return nil
	}
	g.number, g.at, g.changed = m.Number, asked.at, m.Changed
	if !h.Holds(now) {
		h.begin(now)
	}
	return nil
}

// Recalled lets go of a replica's promises up to a number. The caller must use its copy no more on their ground once
// the returned FOLLOW has left.
func (h *Holder) Recalled(from wire.ReplicaID, number uint64, now int64) *wire.Follow {
	if number > h.number {
		return nil // of an earlier life
	}
	g := &h.grants[from]
	held := h.Holds(now)
	g.letGo = max(g.letGo, number)
	if g.number <= g.letGo {
		g.number = 0
	}
	if held && !h.Holds(now) {
		h.pause(now)
	}
	return &wire.Follow{Client: h.self, Life: h.life, LetGo: g.letGo}
}

// pause begins the time in which this client does not follow, because others are changing something.
func (h *Holder) pause(now int64) {
	h.recalls++
	if now-h.began > worthwhile*h.quiet {
		h.quiet = max(h.quiet/2, h.term/quietMin)
	} else {
		h.quiet = min(2*h.quiet, quietMax*h.term)
	}
	h.until = now + h.quiet
}

// Reached records that the group has executed a batch, according to a result that the client has accepted.
func (h *Holder) Reached(seq wire.Seq) { h.reached = max(h.reached, seq) }

// begin begins an epoch if 2f+1 promises are in force: the copy may then have anything learned from the state after the
// last change that one of these replicas reported, or from a later one. A faulty replica can report a change from a batch
// that does not exist yet, and nothing could get into the copy. So the group must have reached that batch, according to
// f+1 replicas or to a result.
func (h *Holder) begin(now int64) {
	var changed []wire.Seq
	for i := range h.grants {
		if h.grants[i].inForce(now, h.term) {
			changed = append(changed, h.grants[i].changed)
		}
	}
	if len(changed) < h.quorum {
		return
	}
	slices.Sort(changed)
	since := changed[h.quorum-1]
	if since > max(h.reached, changed[len(changed)-1-h.f]) {
		return
	}
	h.epoch++
	h.since, h.began = since, now
}

func (g *grant) inForce(now, term int64) bool { return g.number > 0 && now < g.at+term }

// Holds reports whether the client may use its copy at this moment.
func (h *Holder) Holds(now int64) bool {
	if h.epoch == 0 {
		return false
	}
	count := 0
	for i := range h.grants {
		if g := &h.grants[i]; g.inForce(now, h.term) && g.changed <= h.since {
			count++
		}
	}
	return count >= h.quorum
}

// Epoch returns the current epoch, in which the copy may keep its content, and the batch whose state, or a later one,
// all content must come from.
func (h *Holder) Epoch() (epoch uint64, since wire.Seq) { return h.epoch, h.since }

// Recalls counts the times when others' changes have ended the use of the copy.
func (h *Holder) Recalls() uint64 { return h.recalls }
