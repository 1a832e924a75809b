package rpc

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// progress records when and how much a peer has sent and accepted.
type progress struct {
	read    atomic.Int64 // Unix time in nanoseconds
	wrote   atomic.Int64 // begin or end of the last write
	acked   uint64       // bytes acknowledged by the peer at the last check; guarded by conn.mu
	ackedAt time.Time    // time of the last check that saw acked rise

	in, out atomic.Uint64 // bytes read and written
	since   uint64        // in when the read deadline was last set; only the reading goroutine uses it
}

func (p *progress) sent(now time.Time) { p.wrote.Store(now.UnixNano()) }

// silent returns the time since the peer last sent anything.
func (p *progress) silent(now time.Time) time.Duration { return now.Sub(time.Unix(0, p.read.Load())) }

// stuck returns how long the peer has accepted nothing of the data being written. A long write may still make progress, which
// only the kernel knows. As that is checked only when memory is short, a stalled peer is found at the second check at the
// earliest.
func (p *progress) stuck(nc net.Conn, now time.Time) time.Duration {
	last := time.Unix(0, p.wrote.Load())
	if acked, ok := ackedBytes(nc); ok {
		if acked != p.acked || p.ackedAt.IsZero() {
			p.acked, p.ackedAt = acked, now
		}
		if p.ackedAt.After(last) {
			last = p.ackedAt
		}
	}
	return now.Sub(last)
}

// watchedReader reads from a connection and records the progress.
type watchedReader struct{ *conn }

func (r watchedReader) Read(b []byte) (int, error) {
	for {
		n, err := r.once(b)
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) || !r.goesOn() {
			return n, err
		}
	}
}

func (r watchedReader) once(b []byte) (int, error) {
	if r.sealed != nil {
		return r.sealed.open(b)
	}
	n, err := r.nc.Read(b)
	if n > 0 {
		r.progress.in.Add(uint64(n))
		r.progress.read.Store(time.Now().UnixNano())
	}
	return n, err
}
