package replica

import (
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// execute runs a batch and stores the replies in the replicated state.
func (d *Driver) execute(e pbft.Execute) {
	if !d.rules.follow(d, e.Choice) {
		return
	}
	if e.Tentative {
		d.undos.keep(e.Seq-1, d.service)
	}
	results := make([][]byte, len(e.Requests))
	for i, r := range e.Requests {
		var refused bool
		if results[i], refused = d.perform(r, e.Choice); refused {
			d.machine.RefusedKey(r.Client)
		} else {
			d.followers.executed(r, i, e.Seq)
		}
		d.service.SetReply(r.Client, r.Slot, r.Number, results[i])
	}
	if d.service.Ending() != nil {
		d.followers.replaced(e.Seq) // the SEAL waits for the end of all promises
	}
	d.machine.Installed(false)
	d.machine.Executed(&e, results)
	d.pending = append(d.pending, pbft.Executed{ID: e.ID, Results: results})
}

// perform executes a request, unless it was made with a key that is no longer in force.
func (d *Driver) perform(r *wire.Request, choice []byte) (result []byte, refused bool) {
	if d.staleKey(r) {
		return d.service.RefuseKey(r.Op), true
	}
	return d.service.ExecutePaged(r.Client, r.Op, r.Pages(), choice), false
}

// staleKey reports whether a request was made with another key than the client's current one (keys.go).
func (d *Driver) staleKey(r *wire.Request) bool {
	number, ok := d.service.KeyNumber(r.Client)
	return ok && number != r.KeyNumber()
}

// answer executes a read-only operation, unless a state transfer is replacing the state.
func (d *Driver) answer(e pbft.Query) pbft.Queried {
	a := pbft.Queried{ID: e.ID}
	switch {
	case e.Request.AsksLastNumber():
		a.Result, a.OK = d.lastNumber(e.Request.Client), true
	case d.fetching:
	case d.staleKey(e.Request):
		a.Result, a.OK = wire.NewResult(d.service.RefuseKey(e.Request.Op)), true
		d.machine.RefusedKey(e.Request.Client)
	default:
		a.Result, a.OK = d.result(e)
		d.machine.Queried()
	}
	return a
}

// lastNumber returns the largest request number executed for a client; an empty result during a state transfer.
func (d *Driver) lastNumber(of wire.ClientID) wire.Result {
	if d.fetching {
		return wire.NewResult(nil)
	}
	last := uint64(0)
	d.service.Replies(func(c wire.ClientID, _ wire.Slot, number uint64, _ []byte) bool {
		if c == of {
			last = max(last, number)
		}
		return c <= of
	})
	return wire.NewResult(wire.LastNumberAnswer(last))
}

func (d *Driver) result(e pbft.Query) (wire.Result, bool) {
	r, ok := d.service.QueryPaged(e.Request.Client, e.Request.Op, e.Whole, d.resultBuffer)
	if len(r.Labels) > 0 {
		d.resultBuffer = nil // in use by the result until that is sent
	}
	return r, ok
}

// reuse reclaims the buffer of a large result, which Machine.Send has copied into a frame. Allocating a fresh one for each
// large read costs a replica more than the rest of that read.
func (d *Driver) reuse(r *wire.Reply) {
	if r.ReadOnly && len(r.Labels) > 0 {
		d.resultBuffer = r.Result[:0]
	}
}
