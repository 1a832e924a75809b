package pbft

import "bfsd/replica/wire"

// Large requests take different ways, and so overtake each other. An operation may name an earlier
// request of its client (Config.Follows), and the primary then queues it after that one.
//
// The name is only advice, without a timer. No backup checks it, so the service must cope with any order.
// If the earlier request does not come, a correct client repeats the later one, and the backups
// vouch for it. A backup times only a request for which 2f+1 vouch. f+1 of these are correct and
// have told the primary, which holds no such request. A held request that nobody repeats occupies
// its own client's slot until it expires.

// heldMax bounds a client's held requests, in bytes with their work. They can enter the queue all at
// once, and other clients then wait behind them. A request beyond the bound is queued out of order.
const heldMax = 16 << 20

// holds reports whether this primary leaves a request out of its queue for now. If so, it looks
// again when the earlier request is queued, or a VOUCH comes.
func (c *Core) holds(cs *clientSlot, r *wire.Request) bool {
	first, number := c.predecessor(cs, r)
	if first == nil || first.hasTurn(number) {
		return false
	}
	if countFunc(cs.vouches, func(v vouch) bool { return v.number == r.Number }) >= c.cfg.weak() {
		return false
	}
	if c.heldBeside(cs)+cs.size > heldMax {
		return false
	}
	first.follower = cs // a correct client names a request once
	return true
}

// predecessor returns the slot and number of the request that one follows; nil if it names none.
func (c *Core) predecessor(cs *clientSlot, r *wire.Request) (first *clientSlot, number uint64) {
	if c.cfg.Follows == nil {
		return nil, 0
	}
	slot, number := c.cfg.Follows(r.Op)
	first = c.clients.get(r.Client, slot)
	if first == cs || number == 0 {
		return nil, 0
	}
	return first, number
}

// heldBeside returns the size of the requests that are held in a client's other slots. Those that
// are queued or proposed do not count: on a long link, a correct client has many.
func (c *Core) heldBeside(cs *clientSlot) (size int) {
	for slot := range wire.Slot(c.clients.slots) {
		other := c.clients.get(cs.client, slot)
		if other != cs && other.held {
			size += other.size
		}
	}
	return size
}

// hasTurn reports whether a slot's request is queued or proposed, or can no longer be.
func (cs *clientSlot) hasTurn(number uint64) bool {
	return number <= max(cs.last, cs.proposed) || (cs.queued && cs.pending != nil && number <= cs.pending.Number)
}

// enqueueFollower queues the request that has waited for a slot's own.
func (c *Core) enqueueFollower(first *clientSlot, out *Effects) {
	if cs := first.follower; cs != nil {
		first.follower = nil
		c.enqueue(cs, out)
	}
}
