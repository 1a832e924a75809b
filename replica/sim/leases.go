package sim

import (
	"fmt"
	"slices"

	"bfsd/replica/client"
	"bfsd/replica/lease"
	"bfsd/replica/wire"
)

// Some clients of the key-value store hold leases: they answer reads from a cache
// (replica/lease). The checkers treat these answers like those of replicas, and leasecheck.go checks
// each replica that a cache relies on. The simulator runs one thing at a time, so the leases need no
// mutex.

// clientCache is a client's cache.
type clientCache struct {
	u    *user
	open bool // it is looked at all the time (glance.go)

	// The rest belongs to one process.
	rate     float64 // of its clock, compared with the world's
	leases   *lease.Client
	ledger   *lease.Ledger
	values   map[lease.Object][]byte
	capacity int       // in objects
	tidy     bool      // it drops a stale object at once; a gateway does so only for some
	heard    []showing // by replica of its epoch: what the replies to this process have shown

	stood     int64    // for so long its clock has stood still (revert.go)
	forgotten wire.Seq // it may not know of its own changes up to this batch
}

// cacheEvent is something that happens only in runs with caches, for Stats.
type cacheEvent int

const (
	watchedHit cacheEvent = iota
	ownObject
	joinedPart
	eviction
	coldOperation
	falseLease
	clingingLease
	revertedClient
	trimmedCache
	cacheEvents
)

// configure empties the cache for a new process.
func (f *clientCache) configure(cfg *client.Config) {
	u := f.u
	*f = clientCache{u: u, open: f.open, values: make(map[lease.Object][]byte), heard: make([]showing, u.w.plan.n)}
	f.rate = (u.own.Float64() - 0.5) * u.w.plan.drift
	f.capacity, f.tidy = 1<<(1+u.own.IntN(4)), u.own.IntN(2) == 0
	cfg.Clock = f.now
}

// attach connects the cache to its process's client.
func (f *clientCache) attach(c *client.Client) {
	f.leases = c.Leases()
	f.ledger = &f.leases.Ledger
}

func (f *clientCache) now() int64 { return f.u.w.now - f.stood + int64(float64(f.u.w.now)*f.rate) }

// leased asks for leases if that is due, and reports whether a quorum of them is in force.
func (f *clientCache) leased() bool { return f.leases.Renew() }

// answer answers a read from the cache, if it may.
func (f *clientCache) answer(op []byte) (value []byte, ok bool) {
	if !f.leased() {
		return nil, false
	}
	f.u.w.check.counts(f.u, "promises", f.u.promised)
	verb, key, _ := parseKV(op)
	o := object(key)
	value, ok = f.values[o]
	if !ok || verb != 'g' {
		return nil, false
	}
	if f.leases.Use(o, f.now()) != lease.Fresh {
		if f.tidy {
			f.void(o)
		}
		return nil, false
	}
	return value, !f.ledger.Changing(o)
}

// hit counts an answer from the cache.
func (f *clientCache) hit() {
	f.u.w.stats.Cached++
	f.u.w.stats.cached[watchedHit]++
}

// ask returns the operation by which a read goes to the replicas: the same, or one that sets no watch.
func (f *clientCache) ask(op []byte) []byte {
	verb, key, _ := parseKV(op)
	if verb != 'g' {
		return op
	}
	if f.leases.Use(object(key), f.now()) == lease.Shared || f.u.own.IntN(4) == 0 {
		return fmt.Appendf(nil, "g %s plain", key)
	}
	return op
}

// result takes the result of a call into the cache.
func (f *clientCache) result(s *session) {
	if s.isRead {
		f.learn(s.op, &s.out)
	} else {
		f.apply(s.op, &s.out)
	}
	for f.ledger.Known() > f.capacity {
		o, _ := f.ledger.LeastUsed()
		f.ledger.Drop(o)
		delete(f.values, o)
		f.u.w.stats.cached[eviction]++
	}
}

// learn takes the result of a read. That of a plain one is a part, like the contents of a file.
func (f *clientCache) learn(op []byte, out *client.Outcome) {
	verb, key, plain := parseKV(op)
	placed := !out.Ordered || out.Effects != nil
	o, take := object(key), false
	switch {
	case verb != 'g' || !placed:
	case len(plain) == 0:
		take, _ = f.leases.Learn(o, out.At, out.Watch, f.now())
	case f.ledger.LearnPart(o, out.At):
		take = true
		f.u.w.stats.cached[joinedPart]++
	}
	if take {
		f.values[o] = out.Result
	}
}

// apply takes the effects of the client's own change.
func (f *clientCache) apply(op []byte, out *client.Outcome) {
	if f.ledger.Done(out.Slot, touches(op), out.At, out.Effects != nil) {
		clear(f.values)
		return
	}
	fields, ok := parseEffects(out.Effects)
	if !ok {
		f.u.w.fail("client %d: the effects %x are invalid", f.u.id, out.Effects)
		return
	}
	for pair := range slices.Chunk(fields, 2) {
		switch o := object(string(pair[0])); f.changed(o, out) {
		case lease.Apply:
			f.values[o] = pair[1]
		case lease.Missed:
			f.void(o)
		case lease.Ignore:
		}
	}
}

func (f *clientCache) changed(o lease.Object, out *client.Outcome) lease.Verdict {
	_, had := f.values[o]
	verdict := f.leases.Changed(o, out.At, out.Watch, f.now())
	if !had && f.leases.Use(o, f.now()) == lease.Fresh {
		f.u.w.stats.cached[ownObject]++
	}
	return verdict
}

func (f *clientCache) void(o lease.Object) {
	f.ledger.Void(o)
	delete(f.values, o)
}

// tableName returns the name of the tables of a replica's next process.
func (n *node) tableName() uint64 {
	return mix(n.w.plan.secret+uint64(n.id), uint64(n.life)) | 1
}
