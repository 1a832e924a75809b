package sim

import (
	"slices"

	"bfsd/replica/epoch"
	"bfsd/replica/internal/invariant"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// host is a machine, which has a node in each epoch that names it. It does what replica.Node and
// package follow do with real disks and links.
type host struct {
	node  *node        // that has its store; away while it is a newcomer, and once it has retired
	chain *epoch.Chain // durable

	retired, dead, asleep bool
}

func (o *operator) addHost(n *node) {
	n.host = &host{node: n, chain: epoch.Begin(o.epochs[0].cluster)}
	o.hosts = append(o.hosts, n.host)
}

func (h *host) runs() bool {
	n := h.node
	return !h.dead && !h.asleep && (n.away || n.up && n.paused <= n.w.now)
}

// mayStart reports whether a node's machine runs in its epoch. A start completes a handover.
func (n *node) mayStart() bool {
	if n.away || n.host.dead || n.host.asleep {
		return false
	}
	if n.host.node == n && n.host.chain != nil && n.host.chain.Epoch() > n.w.cluster.Epoch.Number {
		n.host.handOver()
		return false
	}
	return true
}

// lacksStart reports whether the store is older than the epoch.
func (n *node) lacksStart() bool {
	return n.w.start.Seq > 0 && (n.disk.stable == nil || n.disk.stable.At.Seq < n.w.start.Seq)
}

// sealed gets the link that the driver has made.
func (n *node) sealed(l *epoch.Link) {
	n.w.tracef("r%d has the link to epoch %d", n.id, l.Change.Epoch)
	if !n.w.check.linked(l) {
		return
	}
	if next := n.w.following; !next.opened {
		n.w.check.survives()
		next.open()
	}
	chain, err := n.host.chain.Restore(l)
	if err != nil {
		n.w.broken(invariant.Linked, "r%d makes an invalid link: %v", n.id, err)
		return
	}
	n.host.store(chain)
}

// store makes a later chain durable, and then hands over. A crash may come before either step.
func (h *host) store(chain *epoch.Chain) {
	n := h.node
	if chain.Epoch() <= h.chain.Epoch() {
		return
	}
	n.mayLosePower()
	n.alive(n.rng.Int64N(1+n.syncTime()), func() {
		if h.node != n || chain.Epoch() <= h.chain.Epoch() {
			return
		}
		h.chain = chain
		n.mayLosePower()
		n.alive(n.rng.Int64N(1+n.syncTime()), func() {
			if h.node == n {
				h.handOver()
			}
		})
	})
}

// handOver moves the store to the last epoch of the chain, without its log.
func (h *host) handOver() {
	old := h.node
	w := old.w.epochs[h.chain.Epoch()]
	if h.retired || h.chain.Epoch() < old.w.cluster.Epoch.Number || w == old.w && !old.away {
		return
	}
	if old.traitor == nil || old.rng.IntN(2) == 0 { // a traitor may also go on in the old epoch
		old.leave()
	}
	if h.chain.Epoch() > old.w.cluster.Epoch.Number+1 {
		w.stats.Overslept++
	}
	if i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.host == h }); i >= 0 {
		w.tracef("r%d enters epoch %d", i, h.chain.Epoch())
		h.node = w.nodes[i]
		h.node.inherit(old)
	} else {
		w.tracef("r%d retires", old.id)
		if h.retired = true; w.plan.betrayal && w.operator.betrayed == nil {
			w.operator.betrayed = old.w
		}
	}
	w.noteFault()
	w.closeEpochs()
	w.operator.spreadChains() // its links have broken
}

func (n *node) inherit(old *node) {
	d := newDisk(&pbft.Doubt{Nonce: n.nonce(), New: true})
	if !old.disk.lost {
		d.stable = old.disk.stable
	}
	n.away, n.disk, n.roster, n.build, n.late = false, d, old.roster, old.build, old.late
	n.start()
	n.mayLosePower()
}

func (n *node) leave() {
	if n.away = true; n.up {
		n.crash()
	}
}

// mayLosePower may stop this machine, or all, right after a step of the handover.
func (n *node) mayLosePower() {
	w := n.w
	if !w.plan.cuts || w.operator.rng.IntN(3*w.plan.n) > 0 {
		return
	}
	rng := w.operator.rng
	n.alive(rng.Int64N(2)*rng.Int64N(1+n.syncTime()), func() {
		if w.calm || !n.up {
			return
		}
		if w.stats.Interrupted++; rng.IntN(3) == 0 {
			w.powerCut()
			return
		}
		w.stop(n)
		w.after(rng.Int64N(30*millisecond), n.startIfDown)
	})
}

// spreadChains lets each member whose epoch has ended ask for the chain.
func (o *operator) spreadChains() {
	for _, h := range o.hosts {
		if w := o.epochs[h.chain.Epoch()]; w.following != nil && h.runs() && !h.retired {
			self := (h.node.id % wire.ReplicaID(w.plan.n)).Principal() // a newcomer stands beside a replica
			w.askForChain(self, func(links []*epoch.Link) {
				if h.runs() && !h.retired {
					h.store(o.extend(h.chain, links))
				}
			})
		}
	}
	for _, u := range o.clients {
		if u.w.following != nil && !u.asleep {
			u.w.askForChain(u.keys.self, func(links []*epoch.Link) { u.enter(o.extend(u.chain, links)) })
		}
	}
}

// askForChain asks the replicas of the epoch to which there is no link. A traitor can break its own.
func (w *world) askForChain(self wire.Principal, answer func([]*epoch.Link)) {
	rng, me := w.operator.rng, w.net.endpoint(self)
	for i, n := range w.nodes {
		if n.up && n.traitor == nil || !n.host.runs() || w.net.cut[me][i] || w.net.cut[i][me] {
			continue
		}
		links, delay := n.host.chain.Links(), rng.Int64N(2*millisecond)
		if n.host.lies() && rng.IntN(8) > 0 {
			links = w.falseChain()
		}
		if !w.net.calm {
			delay = 2 * (w.plan.delay + rng.Int64N(w.plan.jitter))
		}
		if w.net.calm || rng.Float64() >= w.plan.loss {
			w.after(delay, func() { answer(links) })
		}
	}
}

// extension is a link for the members of an epoch. All have the same file, so it is verified once.
type extension struct {
	epoch uint64
	link  *epoch.Link
}

// extend returns a chain with those of the links that it accepts.
func (o *operator) extend(chain *epoch.Chain, links []*epoch.Link) *epoch.Chain {
	for _, l := range links {
		e := extension{chain.Epoch(), l}
		next, known := o.checked[e]
		if !known {
			var err error
			if next, err = chain.Extend(l); err != nil {
				o.stats.FalseLinks++
			} else if next.Epoch() == e.epoch || !o.epochs[e.epoch].check.linked(l) {
				next = nil
			}
			o.checked[e] = next
		}
		if next != nil {
			chain = next
		}
	}
	return chain
}

// enter moves a client to the last epoch of a chain.
func (u *user) enter(chain *epoch.Chain) {
	w := u.w.epochs[chain.Epoch()]
	if w == u.w {
		return
	}
	if w.previous != u.w {
		w.stats.Overslept++
	}
	w.tracef("c%d enters epoch %d", u.id, chain.Epoch())
	u.w, u.chain, u.promised = w, chain, 0
	u.keys = w.clientKeys(u.id)
	if u.cache != nil {
		u.cache.heard = make([]showing, w.plan.n)
	}
	for _, s := range u.sessions {
		s.seen, s.replied, s.answered = 0, 0, 0
	}
	if err := u.calls.EnterEpoch(w.plan.n, u.keys); err != nil {
		w.fail("client %d: %v", u.id, err)
	}
	if u.wake(); u.served {
		u.work(u.rng.IntN(3))
	}
	w.closeEpochs()
}
