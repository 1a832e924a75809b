package nfs4

import (
	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/xdr"
)

// exchangeID is EXCHANGE_ID (RFC 8881 §18.35).
func exchangeID(c *compound, d *xdr.Decoder) action {
	const (
		protectNone, protectKeys = 0, 2

		supportsFence = 1 << 2 // from 4.2 on (RFC 7862 §14.1); the reply need not grant it
		useNonPNFS    = 1 << 16
		updatesRecord = 1 << 30
		isConfirmed   = 1 << 31
		flagsKnown    = updatesRecord | 7<<16 | 0x103

		serverMinorID  = 0
		implementation = 0 // entries
	)
	verifier, owner := d.Fixed(verifierSize), d.Opaque(opaqueMax)
	flags, protection := d.Uint32(), d.Enum(protectKeys+1)
	if c.minor >= 2 {
		flags &^= supportsFence
	}
	if protection != protectNone {
		d.Rest() // keys for a protection that AUTH_SYS does not have
	} else if d.ArrayLen(1, 4) == 1 {
		d.String(opaqueMax)
		d.String(opaqueMax)
		d.Uint64()
		d.Uint32()
	}
	return func() (clients.Status, body) {
		switch {
		case protection == protectKeys:
			return errEncrAlgUnsupp, nil
		case protection != protectNone, flags&^flagsKnown != 0:
			return errInval, nil
		}
		exports, _ := c.ownExports()
		cl, result := c.state.ExchangeID(owner, verifier, flags&updatesRecord != 0, len(exports) > 0)
		return result, func(e *xdr.Encoder) {
			e.Uint64(uint64(cl.ID))
			e.Uint32(cl.Sequence)
			e.Uint32(useNonPNFS | flagIf(cl.Confirmed, isConfirmed))
			e.Uint32(protectNone)
			e.Uint64(serverMinorID)
			e.Opaque(append(c.s.cfg.Cluster[:], c.s.cfg.Front...)) // Linux sends calls to any server that says the same
			e.Opaque(c.s.cfg.Cluster[:])
			e.Uint32(implementation)
		}
	}
}

// setSSV is SET_SSV (RFC 8881 §18.47), which is for clients that EXCHANGE_ID has given protection by keys. None has that.
func setSSV(_ *compound, d *xdr.Decoder) action {
	d.Opaque(anyLen)
	d.Opaque(anyLen)
	return func() (clients.Status, body) { return errInval, nil }
}

// destroyClientID is DESTROY_CLIENTID (RFC 8881 §18.50).
func destroyClientID(c *compound, d *xdr.Decoder) action {
	id := clients.ClientID(d.Uint64())
	return func() (clients.Status, body) { return c.state.DestroyClient(id), nil }
}

// reclaimComplete is RECLAIM_COMPLETE (RFC 8881 §18.51).
func reclaimComplete(c *compound, d *xdr.Decoder) action {
	oneFS := d.Bool()
	return func() (clients.Status, body) {
		if oneFS && !c.current.set {
			return errNoFileHandle, nil
		}
		return c.state.ReclaimComplete(oneFS), nil
	}
}
