package transport

import (
	"errors"
	"sync/atomic"
	"time"
)

// keyRefusals measures for how long a peer has refused this member's key at every attempt. Only the
// peer's dialing goroutine calls note.
type keyRefusals struct {
	first time.Time    // of the unbroken series; zero: the last attempt ended otherwise
	span  atomic.Int64 // PeerStats.KeyRefused
}

// note records the result of a handshake. Time counts only up to the latest refusal, so one
// refusal and a long silence do not add up.
func (r *keyRefusals) note(err error) {
	if !errors.Is(err, errUnwelcome) {
		r.first = time.Time{}
		r.span.Store(0)
		return
	}
	if r.first.IsZero() {
		r.first = time.Now()
	}
	r.span.Store(int64(max(time.Since(r.first), time.Nanosecond)))
}
