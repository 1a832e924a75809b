package nfs4

import (
	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/xdr"
)

// Special stateids (RFC 8881 §8.2.3).
var (
	currentID = clients.StateID{Sequence: 1} // the one that an earlier operation of the COMPOUND returned
	closedID  = clients.StateID{Sequence: 1<<32 - 1}
)

func decodeStateID(d *xdr.Decoder) (id clients.StateID) {
	id.Sequence = d.Uint32()
	copy(id.Other[:], d.Fixed(otherSize))
	return id
}

func encodeStateID(e *xdr.Encoder, id clients.StateID) {
	e.Uint32(id.Sequence)
	e.Fixed(id.Other[:])
}

// named returns the stateid that an id from a client stands for.
func (c *compound) named(id clients.StateID) clients.StateID {
	switch {
	case id != currentID:
		return id
	case c.current.stateID == clients.StateID{}:
		return closedID // no operation has returned one for the current file handle
	}
	return c.current.stateID
}

// returnID ends an operation whose result is a stateid, which becomes the current one.
func (c *compound) returnID(id clients.StateID, result clients.Status) (clients.Status, body) {
	c.current.stateID = id
	return result, func(e *xdr.Encoder) { encodeStateID(e, id) }
}

// mayUse is clients.Call.MayUse for the current file.
func (c *compound) mayUse(id clients.StateID, need uint32) (clients.Fence, clients.Status) {
	if id == currentID { // whatever its number is: another call may have raised it
		if id = c.named(id); id != closedID {
			id.Sequence = 0
		}
	}
	return c.state.MayUse(c.current.handle, id, need)
}

// freeStateID is FREE_STATEID (RFC 8881 §18.38). A client gives up with it what it has lost.
func freeStateID(c *compound, d *xdr.Decoder) action {
	id := decodeStateID(d)
	return func() (clients.Status, body) { return c.state.FreeStateID(c.named(id)), nil }
}

// testStateID is TEST_STATEID (RFC 8881 §18.48).
func testStateID(c *compound, d *xdr.Decoder) action {
	ids := make([]clients.StateID, d.ArrayLen(anyLen, 4+otherSize))
	for i := range ids {
		ids[i] = decodeStateID(d)
	}
	return func() (clients.Status, body) {
		results := c.state.TestStateIDs(ids)
		return ok, func(e *xdr.Encoder) {
			e.Uint32(uint32(len(results)))
			for _, result := range results {
				e.Uint32(uint32(result))
			}
		}
	}
}
