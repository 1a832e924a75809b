package sim

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// keys replaces one principal's auth.Keyring at a hundredth of the cost: a MAC or signature mixes the bytes with a
// secret. A traitor holds only its own keys, so it cannot forge another principal's. Real cryptography would only add
// that a MAC does not reveal its secret.
type keys struct {
	self     wire.Principal
	world    uint64 // the secret from which all others derive
	replicas int
	clients  []wire.ClientID
}

var _ auth.Keys = (*keys)(nil)

func (w *world) clientKeys(id wire.ClientID) *keys {
	return &keys{self: id.Principal(), world: w.plan.secret, replicas: w.plan.n, clients: w.plan.core.Clients}
}

// RequestMAC implements auth.Keys.
func (k *keys) RequestMAC(c wire.ClientID, r wire.ReplicaID, d wire.Digest) (mac [auth.MACSize]byte, ok bool) {
	own := k.self == c.Principal() || k.self == r.Principal()
	if !own || int(r) >= k.replicas || !k.knows(c) {
		return mac, false
	}
	secret := mix(k.world^uint64(c)<<32, uint64(r)+1)
	a := mix(secret^binary.LittleEndian.Uint64(d[0:]), binary.LittleEndian.Uint64(d[8:])|1)
	b := mix(a^binary.LittleEndian.Uint64(d[16:]), binary.LittleEndian.Uint64(d[24:])|1)
	binary.LittleEndian.PutUint64(mac[0:], a)
	binary.LittleEndian.PutUint64(mac[8:], b)
	return mac, true
}

// KeyNumber implements auth.Keys: keys are never replaced.
func (*keys) KeyNumber(wire.ClientID) uint32 { return 0 }

func (k *keys) knows(c wire.ClientID) bool {
	return slices.Contains(k.clients, c)
}

// Sign implements auth.Keys.
func (k *keys) Sign(msg []byte) []byte { return k.signature(k.self, msg) }

// VerifySignature implements auth.Keys.
func (k *keys) VerifySignature(p wire.Principal, msg, sig []byte) bool {
	return string(k.signature(p, msg)) == string(sig)
}

func (k *keys) signature(p wire.Principal, msg []byte) []byte {
	h := mix(k.world^uint64(p.Role)<<56, uint64(p.ID)+uint64(len(msg))<<32)
	for len(msg) >= 8 {
		h = mix(h^binary.LittleEndian.Uint64(msg), 0x9e3779b97f4a7c15)
		msg = msg[8:]
	}
	for _, b := range msg {
		h = mix(h^uint64(b), 0x9e3779b97f4a7c15)
	}
	sig := make([]byte, wire.SignatureSize)
	for i := 0; i < len(sig); i += 8 {
		binary.LittleEndian.PutUint64(sig[i:], h)
		h = mix(h, uint64(i)+1)
	}
	return sig
}

// mix folds two words into one so that each bit of the result depends on all of both.
func mix(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a^0xa0761d6478bd642f, b^0xe7037ed1a0b428db)
	return hi ^ lo
}
