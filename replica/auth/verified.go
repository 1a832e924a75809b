package auth

import "bfsd/replica/wire"

// Verified is a message whose origin has been checked. Only Verifier sets its unexported fields, so the compiler keeps
// unchecked messages from functions that take a Verified. The zero value holds no message.
type Verified struct {
	from    wire.Principal
	message wire.Message
	raw     []byte
	// authentic[i]: request i of a PRE-PREPARE or REQUEST-BODY has a valid authenticator for this principal.
	authentic []bool
}

// From is the principal at the other end of the link: for signed messages and requests the relay, which may not be the
// author.
func (v Verified) From() wire.Principal { return v.from }

// Message is the decoded message. It is shared: do not change it.
func (v Verified) Message() wire.Message { return v.message }

// Raw is the frame as received, or, from Sign, as it is to be sent.
func (v Verified) Raw() []byte { return v.raw }

// Authentic reports whether this principal authenticated request i of a PRE-PREPARE or REQUEST-BODY: whether its own
// MAC in the authenticator is right (TOCS §4.3). It is false for a request that travels by digest alone.
func (v Verified) Authentic(i int) bool { return i < len(v.authentic) && v.authentic[i] }
