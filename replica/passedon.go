package replica

import (
	"errors"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// passedOn reports whether a correct replica may have passed on a refused frame. It could not know that a client's MAC for this replica
// is wrong. And it may have got a signature before the signer's key was replaced.
func passedOn(from wire.Principal, frame []byte, err error) bool {
	if from.Role != wire.RoleReplica || !errors.Is(err, auth.ErrUnverified) {
		return false
	}
	if signature, ok := errors.AsType[auth.WrongSignatureError](err); ok {
		return uint32(signature.Signer) != from.ID
	}
	return wire.Kind(frame[0]) == wire.KindRequest
}
