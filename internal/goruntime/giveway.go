package goruntime

import (
	"os"
	"sync"
	"sync/atomic"
)

// The runtime looks for sockets that have become readable when a processor has nothing else to do, or else every 10 ms. So a few
// goroutines that move large data keep a small message waiting for as long, at each process that it passes. runtime.Gosched does not
// help, because its caller stays runnable. GiveWay instead waits for a pipe, which the runtime looks at together with the sockets.

// turns lets goroutines wait until the runtime has looked at the sockets.
type turns struct {
	pipe *os.File // its writing end

	mu   sync.Mutex
	next chan struct{} // closed after the next look; nil: nobody waits
}

var taking atomic.Pointer[turns]

// TakeTurns switches GiveWay on, for the life of the process. Tests in simulated time must not call it.
func TakeTurns() {
	r, w, err := os.Pipe()
	if err != nil {
		return // without file descriptors the server fails at its first socket, and says so
	}
	t := &turns{pipe: w}
	go t.run(r)
	taking.Store(t)
}

func (t *turns) run(pipe *os.File) {
	for b := make([]byte, 1); ; {
		if _, err := pipe.Read(b); err != nil {
			panic(err) // both ends are ours, and stay open
		}
		t.mu.Lock()
		close(t.next)
		t.next = nil
		t.mu.Unlock()
	}
}

// GiveWay lets goroutines run for which a message has arrived. Call it after some hundred microseconds of long work.
func GiveWay() {
	t := taking.Load()
	if t == nil {
		return
	}
	t.mu.Lock()
	if t.next == nil {
		if _, err := t.pipe.Write([]byte{0}); err != nil {
			t.mu.Unlock()
			return
		}
		t.next = make(chan struct{})
	}
	next := t.next
	t.mu.Unlock()
	<-next
}
