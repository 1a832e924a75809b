package statuspage

import (
	"cmp"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// connections limits the connections to a status page. At the limit, a new connection replaces one of the machine
// that has most. So a machine that opens many only loses its own, and the monitoring system keeps its one.
type connections struct {
	most int

	mu   sync.Mutex
	open map[net.Conn]connection
}

type connection struct {
	peer     netip.Addr
	requests int // being handled: 0 or 1
	since    time.Time
}

func newConnections(most int) *connections {
	return &connections{most: most, open: make(map[net.Conn]connection)}
}

// follow implements http.Server.ConnState.
func (p *connections) follow(c net.Conn, state http.ConnState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch state {
	case http.StateClosed, http.StateHijacked:
		delete(p.open, c)
		return
	case http.StateNew:
		if len(p.open) >= p.most {
			p.evictLocked(peerAddr(c))
		}
	case http.StateActive, http.StateIdle:
		if _, ok := p.open[c]; !ok {
			return // evicted already
		}
	}
	now := connection{peer: peerAddr(c), since: time.Now()}
	if state == http.StateActive {
		now.requests = 1
	}
	p.open[c] = now
}

// evictLocked closes a connection to make room for one from peer. It chooses the machine with most connections, the new
// one included, and there the one that has been idle longest, or else the oldest.
func (p *connections) evictLocked(peer netip.Addr) {
	count := map[netip.Addr]int{peer: 1}
	for _, o := range p.open {
		count[o.peer]++
	}
	victim := slices.MinFunc(slices.Collect(maps.Keys(p.open)), func(c, d net.Conn) int {
		a, b := p.open[c], p.open[d]
		return cmp.Or(count[b.peer]-count[a.peer], a.requests-b.requests, a.since.Compare(b.since))
	})
	delete(p.open, victim)
	victim.Close()
}

func peerAddr(c net.Conn) netip.Addr {
	if tcp, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
