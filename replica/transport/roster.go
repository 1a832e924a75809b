package transport

import (
	"cmp"
	"slices"

	"bfsd/replica/wire"
)

// roster holds all possible peers of a transport. It is immutable; adding a peer makes a new one.
type roster struct {
	peers map[wire.Principal]*peer
	order []*peer // the same, sorted by role and number
}

// with returns a copy with more peers.
func (r *roster) with(more ...*peer) *roster {
	next := &roster{peers: make(map[wire.Principal]*peer, len(r.peers)+len(more)), order: slices.Concat(r.order, more)}
	slices.SortFunc(next.order, func(a, b *peer) int {
		return cmp.Or(cmp.Compare(a.principal.Role, b.principal.Role), cmp.Compare(a.principal.ID, b.principal.ID))
	})
	for _, p := range next.order {
		next.peers[p.principal] = p
	}
	return next
}

// peer returns a peer, or nil.
func (t *Transport) peer(p wire.Principal) *peer { return t.roster.Load().peers[p] }

// Admit lets another principal connect, provided that Keys has its key. Admitting a known peer has no effect.
func (t *Transport) Admit(p wire.Principal) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := t.roster.Load(); now.peers[p] == nil && p != t.cfg.Self {
		t.roster.Store(now.with(t.newPeer(Peer{Principal: p})))
	}
}

func (t *Transport) newPeer(p Peer) *peer {
	made := &peer{principal: p.Principal, addr: p.Addr, left: make(chan struct{}, 1), readers: make(chan struct{}, readersMax), queue: newQueue(
		bounds{frames: t.cfg.QueueFrames, bytes: t.cfg.QueueBytes},
		bounds{frames: min(unlinkedFrames, t.cfg.QueueFrames), bytes: min(unlinkedBytes, t.cfg.QueueBytes)},
	)}
	if i := slices.IndexFunc(t.counted, func(s PeerStats) bool { return s.Peer == p.Principal }); i >= 0 {
		made.countFrom(&t.counted[i])
	}
	return made
}
