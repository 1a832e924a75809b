package auth

import (
	"crypto/sha256"
	"encoding/binary"

	"bfsd/replica/wire"
)

// cookieLabel is signed for no other purpose: signed messages begin with their kind, and other
// statements with labels of their own.
const cookieLabel = "\x00bfsd cookie key v1"

// Cookies returns the function by which a replica recognises its own votes (wire.Prepare). The key
// is a signature that nobody else sees. Ed25519 makes it the same after a restart, and Keyring.Sign
// another one in each cluster and epoch.
func (v *Verifier) Cookies() func(wire.View, wire.Seq, wire.Digest) wire.MAC {
	secret := sha256.Sum256(v.keys.Sign([]byte(cookieLabel)))
	key := expandMACKey(secret[:])
	return func(view wire.View, seq wire.Seq, d wire.Digest) wire.MAC {
		vote := binary.BigEndian.AppendUint64(make([]byte, 0, 16+len(d)), uint64(view))
		vote = binary.BigEndian.AppendUint64(vote, uint64(seq))
		return key.mac(sha256.Sum256(append(vote, d[:]...)))
	}
}
