package order

import (
	"cmp"
	"math"
	"slices"
	"time"

	"bfsd/fsstate/fsop"
)

// Linux's client swaps neighbouring WRITEs, most of all with several CPUs or connections. So a write
// that seems to have overtaken another is held before it leaves, and lower writes pass it.

// swapWait is how long a write is held. A client on a busy machine takes up to 20 ms.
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

// next returns the write that should leave now, or nil. That is the oldest, unless it lies beyond the
// file's end. A write that passes it has had its turn (Turn.Wait), so it needs nothing of that call.
func (p *pipeline) next() *pendingWrite {
	end, below := p.end(), uint64(math.MaxUint64)
	for _, w := range p.waiting {
		if w.state == writeReady && w.End <= below && !p.holds(w, end) {
			return w
		}
		if w.From <= end {
			return nil
		}
		below = min(below, w.From)
	}
	return nil
}

// end returns the file's size after the writes that have left. If that is unknown, no write lies beyond it.
func (p *pipeline) end() uint64 {
	if p.last == nil {
		return math.MaxUint64
	}
	end := p.last.Size
	for _, w := range p.left {
		end = max(end, w.End)
	}
	return end
}

// holds reports whether a write waits for a missing one, and starts its timer.
func (p *pipeline) holds(w *pendingWrite, end uint64) bool {
	if w.From <= end {
		return false
	}
	skips := fsop.SkipsWrites(end, w.From) && p.last.Used >= p.last.Size
	inGap := func(other *pendingWrite) bool { return other.End > end && other.End <= w.From }
	if w.overdue && skips && end > p.last.Size {
		return true // the missing call may wait for the memory of the writes below it
	}
	if w.overdue && skips && slices.ContainsFunc(p.ready(), inGap) {
		return true // it has come while nothing could leave
	}
	if w.overdue {
		*p.all.expired.slot(p.user) = expiredWait{p.user, time.Now()}
		return false
	}
	held := (skips && !p.all.expired.lately(p.user)) || slices.ContainsFunc(p.waiting, inGap)
	if held && w.hold == nil {
		w.hold = time.AfterFunc(swapWait, func() { p.change(func() { w.overdue = true }) })
	}
	return held
}

// ready returns the waiting writes before the first that has not had its turn. That one may wait for a
// held write, so none may be held for it without a timer.
func (p *pipeline) ready() []*pendingWrite {
	i := slices.IndexFunc(p.waiting, func(w *pendingWrite) bool { return w.state == writeArrived })
	if i < 0 {
		return p.waiting
	}
	return p.waiting[:i]
}

// attributes returns those of a write's file, or nil if its pipeline needs none or has them. While
// writes are in flight, their results tell the size. Between them it can change in any way.
func (w *pendingWrite) attributes(b Backend) *fsop.Attr {
	p := w.pipeline
	p.all.mu.Lock()
	last, busy := p.last, len(p.left) > 0
	p.all.mu.Unlock()
	if (last != nil && busy) || w.End < fsop.SwappedPages*fsop.PageSize {
		return nil
	}
	cached := b.Cached()
	if guess := cmp.Or(cached, last); guess == nil || w.doubts(guess.Size) {
		return b.Stat()
	}
	return cached
}

// doubts reports whether a write suggests that its file has been emptied or extended since it had a
// size. Other writes are not worth a round trip.
func (w *pendingWrite) doubts(size uint64) bool {
	rewrites := w.From < size && (w.From == 0 || fsop.SkipsWrites(0, w.From))
	return rewrites || fsop.SkipsWrites(size, w.From)
}

// learn takes attributes of the file, which may be nil. They come in any order, so only newer ones
// can lower its size.
func (p *pipeline) learn(a *fsop.Attr) {
	if a != nil && (p.last == nil || a.Size >= p.last.Size || a.Ctime > p.last.Ctime) {
		p.last = a
	}
}
