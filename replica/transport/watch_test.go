package transport

import (
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// While a replica's loop stands still, its handlers block. A peer that dials again and again then gets new links, but no
// more than two of them hold a goroutine and a frame.
func TestABlockedHandlerHoldsTwoLinksAtMost(t *testing.T) {
	tier.Slow(t)
	g := newGroup(t, 1, "gateway")
	g.quick = func(c *Config) { c.DeadAfter = 60 * time.Millisecond }
	var inside, most atomic.Int64
	var heard atomic.Bool
	release := make(chan struct{})
	replica := g.start(t, replicaP(0), func(_ wire.Principal, frame []byte) {
		most.Store(max(most.Load(), inside.Add(1)))
		<-release
		inside.Add(-1)
		if string(frame) == "after" {
			heard.Store(true)
		}
	})
	client := g.start(t, clientP(100), ignore)
	eventually(t, "a link", connected(t, client, replicaP(0)))
	frame := make([]byte, 1<<20)
	eventually(t, "more links", func() bool {
		client.Send(replicaP(0), frame)
		return peerStats(t, replica, clientP(100)).Links >= 8 && most.Load() > 0
	})
	if n := most.Load(); n == 0 || n > readersMax {
		t.Errorf("%d handlers are blocked for one peer, want 1 to %d", n, readersMax)
	}
	close(release)
	eventually(t, "the next frame arrives", func() bool {
		client.Send(replicaP(0), []byte("after"))
		return heard.Load()
	})
}

// A peer is not silent only because this process does not read what it sends.
func TestAPeerWhoseFramesWaitForTheHandlerIsNotSilent(t *testing.T) {
	conn, other := net.Pipe()
	defer other.Close()
	l := &link{peer: &peer{queue: newQueue(bounds{8, 8}, bounds{8, 8})}, meter: &meteredConn{Conn: conn}, closed: make(chan struct{})}
	l.peer.queue.attach(l)
	ended := func() bool {
		w := &watch{}
		for range 3 * ticksToDeath {
			w.tick(l)
			select {
			case <-l.closed:
				return true
			default:
			}
			if sent, _, ok := l.peer.queue.take(l, nil, partMax); ok { // a keep-alive
				l.peer.queue.release(sent...)
			}
		}
		return false
	}
	l.busy.Store(true)
	if ended() {
		t.Errorf("the link was cut while the handler was busy: %v", l.reason)
	}
	l.busy.Store(false)
	if !ended() {
		t.Error("the link of a silent peer was kept")
	}
}

// Without the kernel's counters, a write to a thin link shows no progress until it has ended.
func TestWithoutCountersAWriteMayTakeLonger(t *testing.T) {
	conn, other := net.Pipe()
	defer other.Close()
	room := bounds{frames: 8, bytes: 1 << 20}
	l := &link{peer: &peer{queue: newQueue(room, room)}, meter: &meteredConn{Conn: conn}, closed: make(chan struct{})}
	l.peer.queue.push(make([]byte, partMax))
	var w watch
	ticks := 0
	for ; l.reason == nil && ticks < 100; ticks++ {
		l.meter.in.Add(headerSize) // the peer's keep-alive
		w.tick(l)
	}
	if ticks != ticksForAWrite+1 || !errors.Is(l.reason, errStuck) {
		t.Errorf("after %d ticks the link's end is %v", ticks, l.reason)
	}
}
