package transport

import (
	"slices"
	"sync"

	"bfsd/internal/base/buffer"
)

type bounds struct {
	frames int
	bytes  int
}

// queue holds the outgoing frames of one peer. Pushing never blocks.
//
// Large frames leave in parts, and all others overtake them. So a small message never waits for more than one part, and messages of the
// protocol are as quick beside large writes as without them.
//
// With a link, a full queue drops new frames. Without a link it drops the oldest, large ones first, and has smaller bounds, because a
// returning peer needs the newest.
type queue struct {
	linked, unlinked bounds

	mu      sync.Mutex
	wake    sync.Cond
	drainer any // the link that takes frames; nil: none
	small   [][]byte
	large   []part
	begun   int    // bytes of the first large frame that the drainer has taken
	frames  int    // waiting, or taken but not released yet
	bytes   int    // of these
	bulk    int    // of these, in bulky frames
	total   uint64 // bytes of bulky frames ever added
	dropped uint64
}

// part is a piece of a large frame.
type part struct {
	frame    []byte
	from, to int
	in       *buffer.Buffer // a hold on the frame's buffer
}

func (p part) isLast() bool { return p.to == len(p.frame) }

// isBulky reports whether a frame counts for Transport.Progress. It may be too short for parts.
func isBulky(frame []byte) bool { return len(frame) > recordSize }

func newQueue(linked, unlinked bounds) *queue {
	q := &queue{linked: linked, unlinked: unlinked}
	q.wake.L = &q.mu
	return q
}

// push adds a frame, which must not be modified afterwards.
func (q *queue) push(frame []byte) { q.lend(frame, nil) }

// lend is push for a frame that may lie in a buffer. It returns false if this frame or an older one was dropped.
func (q *queue) lend(frame []byte, in *buffer.Buffer) bool {
	if in != nil && len(frame) <= partMax { // only large frames have a place for a hold
		frame = slices.Clone(frame)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.drainer != nil && (q.frames >= q.linked.frames || q.bytes+len(frame) > q.linked.bytes) {
		q.dropped++
		return false
	}
	if len(frame) > partMax {
		q.large = append(q.large, part{frame: frame, in: in.Hold()})
	} else {
		q.small = append(q.small, frame)
	}
	if isBulky(frame) {
		q.bulk += len(frame)
		q.total += uint64(len(frame))
	}
	q.frames++
	q.bytes += len(frame)
	if q.drainer == nil {
		return q.shrink()
	}
	if len(q.small)+len(q.large) == 1 {
		q.wake.Signal()
	}
	return true
}

// shrink drops frames that wait without a link. It returns false if there were too many.
func (q *queue) shrink() (kept bool) {
	kept = true
	for len(q.small)+len(q.large) > 0 && (q.frames > q.unlinked.frames || q.bytes > q.unlinked.bytes) {
		if len(q.large) > 0 {
			q.free(q.large[0].frame)
			q.popLarge()
		} else {
			q.free(q.small[0])
			q.small[0] = nil
			q.small = q.small[1:]
		}
		q.dropped++
		kept = false
	}
	return kept
}

// attach makes drainer the only one that gets frames.
func (q *queue) attach(drainer any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drainer, q.begun = drainer, 0
	q.wake.Broadcast()
}

// detach stops drainer if it is the current one.
func (q *queue) detach(drainer any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.drainer == drainer {
		q.drainer = nil
		q.shrink()
	}
	q.wake.Broadcast()
}

// take waits for frames and returns all small ones, and up to most bytes of a large one; false if drainer was replaced or detached. The
// queue reuses buf, which the caller must give up, so the two slices alternate without allocation.
func (q *queue) take(drainer any, buf [][]byte, most int) (small [][]byte, p part, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.drainer == drainer && len(q.small)+len(q.large) == 0 {
		q.wake.Wait()
	}
	if q.drainer != drainer {
		return nil, part{}, false
	}
	small, q.small = q.small, buf[:0]
	if len(q.large) > 0 {
		first := q.large[0]
		// A link that was replaced may still write its part when the next one has sent the whole.
		p = part{first.frame, q.begun, min(len(first.frame), q.begun+most), first.in.Hold()}
		q.begun = p.to
		if p.isLast() {
			q.popLarge()
		}
	}
	return small, p, true
}

func (q *queue) popLarge() {
	q.large[0].in.Release()
	q.large[0] = part{}
	q.large, q.begun = q.large[1:], 0
}

// release frees the space of taken frames that were written or lost.
func (q *queue) release(frames ...[]byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, frame := range frames {
		q.free(frame)
	}
}

func (q *queue) free(frame []byte) {
	q.frames--
	q.bytes -= len(frame)
	if isBulky(frame) {
		q.bulk -= len(frame)
	}
}

// load returns the queue's current content and its total of dropped frames.
func (q *queue) load() (frames, bytes int, dropped uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.frames, q.bytes, q.dropped
}
