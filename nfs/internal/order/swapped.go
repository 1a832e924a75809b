package order

import (
	"slices"
	"time"
)

// Linux's client itself often sends the first two WRITEs of a burst in the wrong order. The state
// refuses the one that seems to have overtaken another (fsop.Order), and that one then lets the
// missing write pass.

// swapWait is how long a refused write waits for one below it that has not arrived. A client on a
// busy machine takes up to 20 ms.
const swapWait = 50 * time.Millisecond

// swapPause is how long a user does not wait again after a wait has expired. The holes may be meant, as
// in a copy of many sparse files, or be filled through other front ends. Each write can then look swapped.
const swapPause = time.Second

// expiredWaits has the latest expired wait for each hash of a user. A collision costs only another wait.
type expiredWaits [64]expiredWait

type expiredWait struct {
	user Object
	at   time.Time
}

func (e *expiredWaits) slot(user Object) *expiredWait { return &e[user%Object(len(e))] }

func (e *expiredWaits) lately(user Object) bool {
	last := e.slot(user)
	return last.user == user && time.Since(last.at) < swapPause
}

// sort lets writes pass one that has just been refused, and that one pass others. It needs mu.
func (p *pipelines) sort(of writer) {
	for _, w := range slices.Clone(p.of[of]) {
		if w.state != writeArrived {
			p.passRefused(w)
		}
		w.wake()
	}
}

// passRefused moves a write in front of the refused ones above it, and tells those which it adjoins.
// The write has had its turn (Turn.Wait), so it needs nothing of the calls that it passes. It needs mu.
func (p *pipelines) passRefused(w *pendingWrite) {
	list := p.of[w.writer]
	from := slices.Index(list, w)
	for _, other := range list[:from] {
		if other.From == w.End && !other.adjoined {
			other.adjoined = true
			other.wake()
		}
	}
	to := slices.IndexFunc(list[:from], func(other *pendingWrite) bool { return other.state == writeRefused && other.From >= w.End })
	if to >= 0 {
		copy(list[to+1:], list[to:from])
		list[to] = w
	}
}

// endSwapWait lets a refused write leave its hole.
func (p *pipelines) endSwapWait(w *pendingWrite) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.adjoined {
		return
	}
	*p.expired.slot(w.user) = expiredWait{w.user, time.Now()}
	w.adjoined = true
	w.wake()
}
