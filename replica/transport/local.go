package transport

import (
	"fmt"
	"math"
	"sync"

	"bfsd/internal/base/buffer"
)

// localLink connects two transports in one process: those of a replica and its own client. Each direction has the usual
// bounded queue and one goroutine that calls the receiver's handler; frames are not copied or encrypted.
type localLink [2]localEnd

// localEnd is one direction.
type localEnd struct {
	from     *Transport
	to       *peer // in from
	receiver *Transport
	sender   *peer // from, in receiver
}

// Join links two transports in one process. Each must be a peer of the other without an address to dial. Closing either
// ends the link.
func Join(a, b *Transport) error {
	ab, ba := a.peer(b.cfg.Self), b.peer(a.cfg.Self)
	if ab == nil || ba == nil || ab.addr != "" || ba.addr != "" {
		return fmt.Errorf("joining %v and %v: each must be a peer without an address to the other", a.cfg.Self, b.cfg.Self)
	}
	if a.Epoch() != b.Epoch() {
		return fmt.Errorf("joining %v and %v: they are in epochs %d and %d", a.cfg.Self, b.cfg.Self, a.Epoch(), b.Epoch())
	}
	l := &localLink{{from: a, to: ab, receiver: b, sender: ba}, {from: b, to: ba, receiver: a, sender: ab}}
	for i := range l {
		e := &l[i]
		e.to.joined.Store(true)
		e.to.links.Add(1)
		e.to.queue.attach(e)
	}
	var running sync.WaitGroup
	running.Add(len(l))
	if !a.own(l, &running) || !b.own(l, &running) {
		running.Add(-len(l))
		l.close() // as if that one was closed a moment later
		return nil
	}
	for i := range l {
		go func() {
			defer running.Done()
			l[i].run()
		}()
	}
	return nil
}

// own makes Close end a link and wait for its goroutines. It returns false after Close.
func (t *Transport) own(l *localLink, running *sync.WaitGroup) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed.Load() {
		return false
	}
	t.locals = append(t.locals, l)
	t.running.Go(running.Wait)
	return true
}

func (l *localLink) close() {
	for i := range l {
		l[i].to.queue.detach(&l[i])
		l[i].to.joined.Store(false)
	}
}

func (e *localEnd) run() {
	if up := e.from.cfg.Up; up != nil {
		up(e.to.principal)
	}
	var frames [][]byte
	for {
		var p part
		var ok bool
		if frames, p, ok = e.to.queue.take(e, frames, math.MaxInt32); !ok {
			return
		}
		if p.frame != nil {
			frames = append(frames, p.frame)
		}
		for i, frame := range frames {
			e.to.sent(frame)
			e.to.queue.release(frame)
			e.sender.received(frame)
			var in *buffer.Buffer
			if i == len(frames)-1 {
				in = p.in
			}
			e.receiver.cfg.Borrower(e.from.cfg.Self, frame, in)
			frames[i] = nil
		}
	}
}
