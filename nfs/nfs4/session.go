package nfs4

import (
	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/xdr"
)

// recordMin is the least that a client must be able to send and to receive: a SEQUENCE.
const recordMin = 88

func decodeChannel(d *xdr.Decoder) clients.Channel {
	d.Uint32() // padding
	a := clients.Channel{Request: d.Uint32(), Response: d.Uint32(), Cached: d.Uint32(), Operations: d.Uint32(), Requests: d.Uint32()}
	if d.ArrayLen(1, 4) == 1 {
		d.Uint32() // RDMA
	}
	return a
}

func encodeChannel(e *xdr.Encoder, a clients.Channel) {
	for _, field := range []uint32{0, a.Request, a.Response, a.Cached, a.Operations, a.Requests, 0} {
		e.Uint32(field)
	}
}

// createSession is CREATE_SESSION (RFC 8881 §18.36).
func createSession(c *compound, d *xdr.Decoder) action {
	const persists, callsBack, flagsKnown = 1, 2, 7
	id, sequence, flags := clients.ClientID(d.Uint64()), d.Uint32(), d.Uint32()
	fore, back := decodeChannel(d), decodeChannel(d)
	how, callable := decodeCallback(d, c.minor)
	c.require(callable)
	return func() (clients.Status, body) {
		switch {
		case flags&^flagsKnown != 0:
			return errInval, nil
		case min(fore.Request, fore.Response, back.Request, back.Response) < recordMin:
			return errTooSmall, nil
		}
		wanted := clients.Terms{Fore: fore, Back: back, Persists: flags&persists != 0, CallsBack: flags&callsBack != 0}
		s, result := c.state.CreateSession(id, sequence, wanted, how)
		return result, func(e *xdr.Encoder) {
			e.Fixed(s.ID[:])
			e.Uint32(sequence)
			e.Uint32(flagIf(s.Persists, persists) | flagIf(s.CallsBack, callsBack))
			encodeChannel(e, s.Fore)
			encodeChannel(e, s.Back)
		}
	}
}

func flagIf(set bool, flag uint32) uint32 {
	if set {
		return flag
	}
	return 0
}

func decodeSessionID(d *xdr.Decoder) (id clients.SessionID) {
	copy(id[:], d.Fixed(len(id)))
	return id
}

// destroySession is DESTROY_SESSION (RFC 8881 §18.37).
func destroySession(c *compound, d *xdr.Decoder) action {
	id := decodeSessionID(d)
	return func() (clients.Status, body) {
		if c.state.InSession() && c.state.Session() == id && c.index+1 < c.ops {
			return errNotOnlyOp, nil
		}
		return c.state.DestroySession(id), nil
	}
}

// bindConnToSession is BIND_CONN_TO_SESSION (RFC 8881 §18.34). Calls of a session may come by any connection. Those to the client go
// by the last one that was bound for them.
func bindConnToSession(c *compound, d *xdr.Decoder) action {
	const fore, back, foreOrBoth, backOrBoth = 1, 2, 3, 7
	directions := map[uint32]uint32{fore: fore, back: back, foreOrBoth: fore, backOrBoth: back}
	id, asked := decodeSessionID(d), d.Uint32()
	d.Bool()
	return func() (clients.Status, body) {
		granted := directions[asked]
		switch {
		case c.ops > 1:
			return errNotOnlyOp, nil // not even with SEQUENCE
		case granted == 0:
			return errInval, nil
		}
		bound, result := c.state.BindConn(id, asked != fore)
		if bound && asked != back {
			granted = fore | back
		}
		return result, func(e *xdr.Encoder) {
			e.Fixed(id[:])
			e.Uint32(granted)
			e.Bool(false)
		}
	}
}
