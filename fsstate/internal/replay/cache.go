package replay

import (
	"bytes"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// Cache holds the answers to repeated calls. It keeps nothing in memory but the superblock's
// counters whose names begin with Dup.
type Cache struct {
	tree  layout.Part
	super *layout.Super
	page  [fsop.PageSize]byte
}

// NewCache returns the cache in its part of a tree.
func NewCache(keys layout.Part, s *layout.Super) *Cache { return &Cache{tree: keys, super: s} }

// Entry is the place for a call's answer. It is valid until the cache changes.
type Entry struct {
	call    dupCall
	machine DupMachine
	arrival *fsop.Arrival
}

// Covers reports whether the cache keeps the answer to a call. Front ends without transaction ids
// pass 0, and nothing is cached.
func (c *Cache) Covers(o *fsop.Op) bool { return c.super.DupMax > 0 && o.Machine != "" && o.XID != 0 }

// Find looks up a call that the cache covers; op is its encoding, and arrival may be nil. It
// returns the first result if the call is a retransmission, and otherwise the place for its result.
func (c *Cache) Find(via fsop.FrontEnd, o *fsop.Op, op []byte, arrival *fsop.Arrival, now fsop.Time) (first []byte, e Entry) {
	e.arrival = arrival
	inSession := arrival != nil && arrival.Client.Name != ""
	// The first copy of a session's call may have come before an upgrade, by address. An address
	// without a record has no answers, which spares hashing the operation twice.
	if !inSession || c.tree.Reader().Has(dupMachineKey(dupAddressOf(via, o))) {
		e.call = DupCallOf(via, o, op)
		first = c.firstAnswer(&e, o.XID, now)
	}
	if first == nil && inSession {
		e.call = c.dupCallOfClient(via, &arrival.Client, o, op)
		first = c.firstAnswer(&e, o.XID, now)
	}
	return bytes.Clone(first), e
}

// firstAnswer reads the record of a call's machine into e, and returns the cached result if the
// call is a retransmission.
func (c *Cache) firstAnswer(e *Entry, xid uint32, now fsop.Time) []byte {
	e.machine = c.DupMachine(e.call.Machine)
	if first, ok := c.dupFind(e.call, &e.machine); ok && first.retransmitted(xid, e.arrival, c.super.FeatureLevel, c.super.LastAt(now)) {
		return first.result
	}
	return nil
}

// Late reports whether the call may have had an answer that has been evicted. It must then be
// refused.
func (e *Entry) Late() bool { return e.arrival != nil && e.arrival.Seen < e.machine.gone }
