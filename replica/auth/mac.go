package auth

import (
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"fmt"

	"bfsd/replica/wire"
)

// MACSize is the length of one entry of an authenticator: HMAC-SHA-256 truncated to 128 bits (RFC 2104 section 5). The
// paper used 64 (TOCS §6.1); doubling that costs nothing here.
const MACSize = 16

// macKey is an HMAC-SHA-256 key with both pads applied.
//
// With SHA extensions this form beats keyed BLAKE2b and a new hmac.Hash each time (BenchmarkMAC), and
// it does not allocate. A kept hmac.Hash is faster, but verifying goroutines would have to share or
// pool its state, which does not pay for a request's n MACs.
type macKey struct {
	inner, outer [sha256.BlockSize]byte
}

const macInfo = "bfsd request mac v1"

// newMACKey derives the key that a client and a replica share (RFC 5869) from an X25519 exchange. It binds in the
// cluster, client and replica: the same two machines have different keys in each direction and in each cluster.
func newMACKey(own *ecdh.PrivateKey, theirs [32]byte, cluster ClusterID, client wire.ClientID, replica wire.ReplicaID) (*macKey, error) {
	pub, err := ecdh.X25519().NewPublicKey(theirs[:])
	if err != nil {
		return nil, fmt.Errorf("reading an X25519 public key: %w", err)
	}
	shared, err := own.ECDH(pub)
	if err != nil {
		return nil, fmt.Errorf("exchanging keys: %w", err)
	}
	info := append([]byte(macInfo), cluster[:]...)
	info = binary.BigEndian.AppendUint32(info, uint32(client))
	info = binary.BigEndian.AppendUint32(info, uint32(replica))
	key, err := hkdf.Key(sha256.New, shared, nil, string(info), sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("deriving a MAC key: %w", err)
	}
	return expandMACKey(key), nil
}

// expandMACKey applies HMAC's pads (RFC 2104 section 2) to a key of at most one block.
func expandMACKey(key []byte) *macKey {
	var k macKey
	for i := range k.inner {
		k.inner[i], k.outer[i] = 0x36, 0x5c
	}
	subtle.XORBytes(k.inner[:], k.inner[:len(key)], key)
	subtle.XORBytes(k.outer[:], k.outer[:len(key)], key)
	return &k
}

func (k *macKey) mac(d wire.Digest) [MACSize]byte {
	var buf [sha256.BlockSize + sha256.Size]byte
	copy(buf[:], k.inner[:])
	copy(buf[sha256.BlockSize:], d[:])
	sum := sha256.Sum256(buf[:])
	copy(buf[:], k.outer[:])
	copy(buf[sha256.BlockSize:], sum[:])
	sum = sha256.Sum256(buf[:])
	return [MACSize]byte(sum[:])
}
