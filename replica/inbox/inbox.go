// Package inbox has the queues between the links, which receive messages, and the goroutines that handle them. It knows
// no message's meaning.
package inbox

import (
	"slices"
	"sync"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// Inbox passes verified messages from the links' reader goroutines to another goroutine, usually a node's event loop. Each
// sender has its own bounded queue, and the loop serves the queues round-robin. A flood therefore blocks only its sender's link, by TCP
// backpressure.
type Inbox struct {
	Ready chan struct{} // holds a token while something may be waiting

	mu     sync.Mutex
	space  sync.Cond
	queues map[wire.Principal]*senderQueue
	turn   []*senderQueue // the non-empty queues, in round-robin order
	closed bool
	drops  bool // see Drop
}

type senderQueue struct {
	ring  [perSender]auth.Verified
	first int
	count int
	bytes int // of the frames in the ring
}

func (q *senderQueue) full() bool { return q.count == len(q.ring) || q.bytes > bytesPerSender }

// A sender's queue is large enough to keep the loop busy for a few batches, and small enough that queued messages are
// still fresh.
const (
	perSender      = 512
	bytesPerSender = 16 << 20
)

// New makes an empty inbox.
func New() *Inbox {
	in := &Inbox{Ready: make(chan struct{}, 1), queues: make(map[wire.Principal]*senderQueue)}
	in.space.L = &in.mu
	return in
}

// Drop says whether Put drops messages instead of blocking. A loop that waits for something from a link itself must set that.
func (in *Inbox) Drop(on bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.drops = on
	in.space.Broadcast()
}

// Put queues a message and blocks while the sender's queue is full. It returns false once the inbox is closed.
func (in *Inbox) Put(from wire.Principal, m auth.Verified) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	q := in.queues[from]
	if q == nil {
		q = &senderQueue{}
		in.queues[from] = q
	}
	for q.full() && !in.closed && !in.drops {
		in.space.Wait()
	}
	if in.closed || q.full() {
		return !in.closed
	}
	if q.count == 0 {
		in.turn = append(in.turn, q)
	}
	q.ring[(q.first+q.count)%len(q.ring)] = m
	q.count++
	q.bytes += len(m.Raw())
	in.signal()
	return true
}

// Take appends up to limit messages to dst, one per sender in turn.
func (in *Inbox) Take(dst []auth.Verified, limit int) []auth.Verified {
	in.mu.Lock()
	defer in.mu.Unlock()
	served := 0
	for ; limit > 0 && served < len(in.turn); limit-- {
		q := in.turn[served]
		served++
		full := q.full()
		m := q.ring[q.first]
		dst = append(dst, m)
		q.ring[q.first] = auth.Verified{} // let the garbage collector have it
		q.first = (q.first + 1) % len(q.ring)
		q.count--
		q.bytes -= len(m.Raw())
		if q.count > 0 {
			in.turn = append(in.turn, q)
		} else {
			q.first = 0 // that place is in the processor's cache
		}
		if full && !q.full() {
			in.space.Broadcast()
		}
	}
	in.turn = slices.Delete(in.turn, 0, served) // keeps the array, unlike in.turn[served:]
	if len(in.turn) > 0 {
		in.signal()
	}
	return dst
}

func (in *Inbox) signal() {
	select {
	case in.Ready <- struct{}{}:
	default:
	}
}

// Close unblocks all callers of Put.
func (in *Inbox) Close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	in.space.Broadcast()
}
