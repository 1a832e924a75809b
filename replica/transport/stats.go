package transport

import (
	"net/netip"
	"sync/atomic"
	"time"

	"bfsd/replica/wire"
)

// Stats is a snapshot of a transport's counters.
type Stats struct {
	Peers []PeerStats // sorted by role and number

	HandshakesRefused uint64 // failed incoming handshakes: not TLS, unknown key, timeout
	HandshakesLimited uint64 // incoming connections closed at once because of too many handshakes
	Misaddressed      uint64 // frames to unknown principals, or over the size limit
}

// PeerStats holds the counters of one peer.
type PeerStats struct {
	Peer      wire.Principal
	Connected bool
	Host      netip.Addr // at the other end of the link; zero without one
	Serves    Endpoint   // as the peer says
	Knows     string     // its Config.Knows; "" without a link
	Complaint Complaint  // as the peer says
	Release   string     // at its last link, such as "0.12"; "" if it has had none, or has no key any more
	ServedNFS bool       // at its last link; false if Release is ""

	Links               uint64 // total
	FramesIn, BytesIn   uint64
	FramesOut, BytesOut uint64 // written, or delivered within the process
	FramesDropped       uint64 // because the queue was full
	FramesLost          uint64 // taken from the queue, but the link broke
	FramesQueued        int    // current
	BytesQueued         int    // current

	KeyTaken bool  // the peer refuses this process because another one with the same key is linked
	Rival    Rival // the last process refused here for that reason; zero: none

	// KeyRefused is for how long the peer has refused this member's key at every attempt; 0: it did
	// not refuse the last one. The peer proves its identity first, but may lie or lag.
	KeyRefused time.Duration
}

// counters are the atomically updated part of PeerStats.
type counters struct {
	links, framesIn, bytesIn, framesOut, bytesOut, framesLost atomic.Uint64
}

func (c *counters) received(frame []byte) {
	c.framesIn.Add(1)
	c.bytesIn.Add(uint64(len(frame)))
}

// sent counts a frame, unless it is a keep-alive.
func (c *counters) sent(frame []byte) {
	if len(frame) > 0 {
		c.framesOut.Add(1)
		c.bytesOut.Add(uint64(len(frame)))
	}
}
