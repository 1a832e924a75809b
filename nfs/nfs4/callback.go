package nfs4

import (
	"context"
	"time"

	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// callbackWait bounds the wait for a client's answer to a callback.
const callbackWait = 10 * time.Second

// callback says how a client wants to be called.
type callback struct {
	program uint32
	minor   uint32 // the session's minor version, by which Linux finds the session
	cred    rpc.Credential
	usable  bool // the client accepts a credential that this server has
}

// backChannel is the way from the server to the client of a session (RFC 8881 §2.10.3.1). It has one slot. clients.mu guards it.
type backChannel struct {
	callback
	wanted   bool // the client has bound a connection to it
	conn     rpc.Back
	sequence uint32 // of the last call that the client has taken
	busy     bool
}

// bind makes a connection carry the channel, if the client can be called at all.
func (b *backChannel) bind(conn rpc.Back) bool {
	if !b.usable || !conn.Open() {
		return false
	}
	b.conn, b.wanted = conn, true
	return true
}

// decodeCallback decodes the program and the credentials for calls to the client, and takes the first that this server has. Those
// of RPCSEC_GSS name a context of the server's, which has none: that is an error only if the client offers nothing else.
func decodeCallback(d *xdr.Decoder, minor uint32) (c callback, result status) {
	const none, sys, gss = 0, 1, 6
	c.program, c.minor = d.Uint32(), minor
	for range d.ArrayLen(anyLen, 4) {
		cred := rpc.Credential{Flavor: rpc.AuthNone}
		switch d.Uint32() {
		case none:
		case sys:
			d.Uint32()
			name := d.String(opaqueMax)
			cred = rpc.Credential{Flavor: rpc.AuthSys, Machine: name[:min(len(name), 255)], UID: d.Uint32(), GID: d.Uint32()}
			for range d.ArrayLen(16, 4) {
				cred.GIDs = append(cred.GIDs, d.Uint32())
			}
		case gss:
			d.Uint32()
			d.Opaque(opaqueMax)
			d.Opaque(opaqueMax)
			result = errNoEnt
			continue
		default:
			d.Fail(xdr.ErrInvalid)
		}
		if d.Err() != nil {
			break
		}
		if !c.usable {
			c.cred, c.usable = cred, true
		}
	}
	if c.usable {
		result = ok
	}
	return c, result
}

// backchannelCtl is BACKCHANNEL_CTL (RFC 8881 §18.33).
func backchannelCtl(c *compound, d *xdr.Decoder) action {
	how, result := decodeCallback(d, c.minor)
	return func() (status, body) {
		if how.usable {
			c.s.clients.mu.Lock()
			defer c.s.clients.mu.Unlock()
			c.session.back.callback = how
		}
		return result, nil
	}
}

// notifyLock tells a client that the lock for which it waits may be free: CB_NOTIFY_LOCK (RFC 8881 §20.11). b is a copy of the
// session's channel. It returns the sequence number that the client has taken, and whether to try again.
func (s *Server) notifyLock(b backChannel, w *waiter) (sequence uint32, again bool) {
	const (
		version, cbSequence, cbNotifyLock = 1, 11, 13

		retryUncached status = 10068
	)
	ctx, cancel := context.WithTimeout(b.conn.Context(), callbackWait)
	defer cancel()
	reply, err := b.conn.Call(ctx, rpc.Call{Prog: b.program, Vers: version, Proc: procCompound, Cred: b.cred}, func(e *xdr.Encoder) {
		e.String("")
		e.Uint32(b.minor)
		e.Uint32(0) // callback_ident, of version 4.0
		e.Uint32(2)
		e.Uint32(cbSequence)
		e.Fixed(w.session.id[:])
		e.Uint32(b.sequence + 1)
		e.Uint32(0) // the slot
		e.Uint32(0) // the highest one
		e.Bool(false)
		e.Uint32(0) // referring calls
		e.Uint32(cbNotifyLock)
		e.Opaque(s.cfg.FH(w.test.Object))
		e.Uint64(uint64(w.client))
		e.String(w.owner)
	})
	if err != nil {
		return b.sequence, false // the client asks again by itself
	}
	d := xdr.NewDecoder(reply)
	d.Uint32()
	d.Opaque(opaqueMax)
	d.Uint32()
	d.Uint32()
	switch result := status(d.Uint32()); {
	case d.Err() != nil:
	case result == ok:
		return b.sequence + 1, false
	case result == retryUncached, result == errSeqFalseRetry: // it has taken an earlier call, whose answer was lost
		return b.sequence + 1, true
	case result == errDelay:
		return b.sequence, true
	}
	return b.sequence, false
}
