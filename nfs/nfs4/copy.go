package nfs4

import (
	"cmp"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/xdr"
)

// A COPY ends with a short count once it has copied copyEnough bytes, like a synchronous one on
// Linux's server, or has taken copySteps operations. No clock bounds it: a retransmission must take
// the same steps, so that the file system repeats their results.
const (
	copyEnough = 4 << 20
	copySteps  = 32
)

// copyStep bounds one operation, for which other users' changes wait. With twice as much they wait
// longer than behind a writer. With half as much a copy takes longer than writing the file.
const copyStep = 2 << 20

// copyCountMax bounds the count of a COPY, which includes holes. Linux hands it to the program as
// it is, and some C libraries cut the result of copy_file_range(2) to 32 bits.
const copyCountMax = 1 << 30

// copyRange is COPY (RFC 7862 §15.2) from the saved file to the current one. It is synchronous,
// whatever the client asks for. A range ends with its source, as for copy_file_range(2). The RFC
// wants an error, which would fail cp whenever its machine has cached too large a size.
func copyRange(c *compound, d *xdr.Decoder) action {
	from, to := decodeStateID(d), decodeStateID(d)
	args := fsop.CopyRange{FromOffset: d.Uint64(), ToOffset: d.Uint64(), Length: d.Uint64()}
	d.Bool() // consecutive
	d.Bool() // synchronous
	if d.ArrayLen(anyLen, 8) > 0 {
		d.Rest() // the addresses of another server; no later operation runs
		c.interServer = true
		return func() (clients.Status, body) { return errNotSupp, nil }
	}
	c.claims.Read(c.source, args.FromOffset, args.Length)
	c.claims.Write(c.target, args.ToOffset, args.Length)
	return func() (clients.Status, body) {
		if result := c.mayCopyFrom(from); result != ok {
			return result, nil
		}
		args.From, args.To = c.saved.handle, c.current.handle
		count, result := c.copyInSteps(to, args)
		if result == errInval {
			result = c.onSaved(func() clients.Status { return c.notRegular(errInval) })
		}
		return result, func(e *xdr.Encoder) {
			e.Uint32(0) // stateids for a callback
			e.Uint64(count)
			e.Uint32(fileSync)
			e.Fixed(c.s.cfg.Verifier[:])
			e.Bool(true) // consecutive
			e.Bool(true) // synchronous
		}
	}
}

// mayCopyFrom checks the source of a copy and its stateid.
func (c *compound) mayCopyFrom(id clients.StateID) clients.Status {
	switch {
	case !c.saved.set:
		return errNoFileHandle
	case c.saved.pseudo != "":
		return errIsDir
	case c.saved.handle == c.current.handle:
		return c.notRegular(errInval)
	}
	return c.onSaved(func() clients.Status {
		_, result := c.mayUse(id, shareRead)
		return result
	})
}

// onSaved runs a check of the current object on the saved one.
func (c *compound) onSaved(check func() clients.Status) clients.Status {
	c.current, c.saved = c.saved, c.current
	defer func() { c.current, c.saved = c.saved, c.current }()
	return check()
}

// copyInSteps copies the beginning of a range. After some progress an error only shortens the
// count, and the client meets it with its next call.
//
// Only in a sparse target may a step be longer than copyStep, to pass holes quickly.
func (c *compound) copyInSteps(to clients.StateID, whole fsop.CopyRange) (done uint64, result clients.Status) {
	whole.Length = min(cmp.Or(whole.Length, copyCountMax), copyCountMax)
	sparse := false
	for range copySteps {
		step := whole
		step.FromOffset += done
		step.ToOffset += done
		step.Length -= done
		if !sparse {
			step.Length = min(step.Length, copyStep)
		}
		count, result := c.changeRange(to, &step)
		if result != ok && done == 0 {
			return 0, result
		}
		if done += count; count == 0 || done == whole.Length || done >= copyEnough {
			break
		}
		target := c.current.attr // from the result, so the same for a retransmission
		sparse = target != nil && target.Used < target.Size/2
	}
	return done, ok
}
