package nfs4

import (
	"context"
	"time"

	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// callbackWait bounds the wait for a client's answer to a callback.
const callbackWait = 10 * time.Second

// decodeCallback decodes the program and the credentials for calls to the client, and takes the first that this server has. Those
// of RPCSEC_GSS name a context of the server's, which has none: that is an error only if the client offers nothing else.
func decodeCallback(d *xdr.Decoder, minor uint32) (c clients.Callback, result clients.Status) {
	const none, sys, gss = 0, 1, 6
	c.Program, c.Minor = d.Uint32(), minor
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
		if !c.Usable {
			c.Cred, c.Usable = cred, true
		}
	}
	if c.Usable {
		result = ok
	}
	return c, result
}

// backchannelCtl is BACKCHANNEL_CTL (RFC 8881 §18.33).
func backchannelCtl(c *compound, d *xdr.Decoder) action {
	how, result := decodeCallback(d, c.minor)
	return func() (clients.Status, body) {
		if how.Usable {
			c.state.SetCallback(how)
		}
		return result, nil
	}
}

// notifyLock sends CB_NOTIFY_LOCK (RFC 8881 §20.11). It is clients.Config.Notify.
func (s *Server) notifyLock(n clients.Notice) (taken, again bool) {
	const (
		version, cbSequence, cbNotifyLock = 1, 11, 13

		retryUncached clients.Status = 10068
	)
	ctx, cancel := context.WithTimeout(n.Conn.Context(), callbackWait)
	defer cancel()
	reply, err := n.Conn.Call(ctx, rpc.Call{Prog: n.Program, Vers: version, Proc: procCompound, Cred: n.Cred}, func(e *xdr.Encoder) {
		e.String("")
		e.Uint32(n.Minor)
		e.Uint32(0) // callback_ident, of version 4.0
		e.Uint32(2)
		e.Uint32(cbSequence)
		e.Fixed(n.Session[:])
		e.Uint32(n.Sequence)
		e.Uint32(0) // the slot
		e.Uint32(0) // the highest one
		e.Bool(false)
		e.Uint32(0) // referring calls
		e.Uint32(cbNotifyLock)
		e.Opaque(s.cfg.FH(n.File))
		e.Uint64(uint64(n.Client))
		e.String(n.Owner)
	})
	if err != nil {
		return false, false // the client asks again by itself
	}
	d := xdr.NewDecoder(reply)
	d.Uint32()
	d.Opaque(opaqueMax)
	d.Uint32()
	d.Uint32()
	switch result := clients.Status(d.Uint32()); {
	case d.Err() != nil:
	case result == ok:
		return true, false
	case result == retryUncached, result == errSeqFalseRetry: // it has taken an earlier call, whose answer was lost
		return true, true
	case result == errDelay:
		return false, true
	}
	return false, false
}
