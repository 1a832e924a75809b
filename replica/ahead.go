package replica

import (
	"bfsd/replica/auth"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// The event loop must not wait for a disk. So before the core sees a read whose pages have left memory, these are read in the
// background: to the core, the request just arrives later. Requests that change a part of such a page are not held up, as agreement
// takes longer than a good disk. In the rare case that a page is still missing, or has left memory again, the loop reads it.

// ahead knows for which slots of clients pages are being read, and the slot's read that waits for that, if any. A client waits for
// the answer before it uses a slot again, so there is one at a time.
type ahead map[clientSlot]auth.Verified

type clientSlot struct {
	client wire.ClientID
	slot   wire.Slot
}

// awaitPages begins to read the pages that a message's requests need. It reports whether the message will come again after that.
func (d *Driver) awaitPages(v auth.Verified) bool {
	if d.fetching {
		return false
	}
	switch m := v.Message().(type) {
	case *wire.Request:
		if m.ReadOnly() {
			return d.fetchPages(m, v)
		}
		d.fetchPages(m, auth.Verified{})
	case *wire.PrePrepare:
		for i, r := range m.Requests() {
			if r != nil && v.Authentic(i) { // a faulty primary can invent others
				d.fetchPages(r, auth.Verified{})
			}
		}
	default:
	}
	return false
}

// fetchPages reads the pages that a request needs, and then handles the message read, if it is one. The result of any other request
// becomes part of the state, and so needs whole pages on all replicas.
func (d *Driver) fetchPages(r *wire.Request, read auth.Verified) bool {
	if int64(r.Slot) >= int64(d.slots) {
		return false // the core refuses it
	}
	at := clientSlot{r.Client, r.Slot}
	if _, busy := d.ahead[at]; busy {
		if read.Message() != nil {
			d.ahead[at] = read
		}
		return true
	}
	whole := read.Message() == nil || r.Full() || r.Replier == d.self
	if !d.service.Away(r.Op, whole) {
		return false
	}
	fetch := d.service.Fetch
	if !whole {
		fetch = d.service.FetchDigests
	}
	d.ahead[at] = read
	state := d.service.Snapshot()
	d.machine.LoadPages(func() {
		fetch(state, r.Op)
		state.Release()
	}, func() {
		next := d.ahead[at]
		delete(d.ahead, at)
		switch next.Message() {
		case nil:
		case read.Message():
			d.Step(pbft.Received{Message: next})
		default: // a newer one, which may need other pages
			d.Receive(next)
		}
	})
	return true
}
