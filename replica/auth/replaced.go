package auth

import (
	"crypto/ecdh"
	"errors"
	"fmt"
	"maps"
	"slices"

	"bfsd/replica/wire"
)

// A replica's clients can get new keys while it runs: the replicated state has them (package replica, keys.go). The old
// key is then worthless: its links are refused and its MACs are wrong. The state may also list the clients.

// ClientKey is a key that replaces a client's configured one.
type ClientKey struct {
	Client wire.ClientID
	Number uint32 // counts the client's keys; the configured one has a lower number
	Key    PublicKey
}

// others is an immutable snapshot of all members' keys.
type others struct {
	public  map[wire.Principal]PublicKey
	clients map[wire.ClientID]clientMAC // the clients of a replica; nil for other principals
}

// clientMAC is a client's key as its replicas use it.
type clientMAC struct {
	public PublicKey
	number uint32
	mac    *macKey
}

// Replace sets the clients' keys of a replica's keyring. Clients without a given key have their configured one again.
// If all is true, the given clients are the only ones besides those inside the replicas. A client with an unusable key
// is refused until it gets another one, and the error names it.
func (k *Keyring) Replace(keys []ClientKey, all bool) error {
	if k.self.Role != wire.RoleReplica {
		return fmt.Errorf("replacing clients' keys: %v is not a replica", k.self)
	}
	o, err := k.othersOf(keys, all)
	k.others.Store(o)
	if err != nil {
		return fmt.Errorf("replacing clients' keys: %w", err)
	}
	return nil
}

// KeyNumber returns the number of a client's current key, as far as this principal needs it.
func (k *Keyring) KeyNumber(client wire.ClientID) uint32 {
	if k.self.Role == wire.RoleReplica {
		return k.others.Load().clients[client].number
	}
	if uint32(client) == k.self.ID {
		return k.number
	}
	return 0
}

// othersOf makes the table of all keys that Replace describes.
func (k *Keyring) othersOf(keys []ClientKey, all bool) (*others, error) {
	before := k.others.Load()
	o := &others{public: make(map[wire.Principal]PublicKey, len(k.members)+len(keys))}
	if k.self.Role == wire.RoleReplica {
		o.clients = make(map[wire.ClientID]clientMAC, len(k.members)+len(keys))
	}
	clients := make(map[wire.ClientID]ClientKey, len(k.members)+len(keys))
	for _, m := range k.members {
		if m.Principal.Role == wire.RoleReplica {
			o.public[m.Principal] = m.Key
		}
	}
	for _, m := range k.members {
		_, inReplica := o.public[wire.Principal{Role: wire.RoleReplica, ID: m.Principal.ID}]
		if m.Principal.Role == wire.RoleClient && (!all || inReplica) {
			clients[wire.ClientID(m.Principal.ID)] = ClientKey{wire.ClientID(m.Principal.ID), m.Number, m.Key}
		}
	}
	for _, c := range keys {
		if _, configured := clients[c.Client]; configured || all {
			clients[c.Client] = c
		}
	}
	var unusable error
	for _, id := range slices.Sorted(maps.Keys(clients)) {
		c := clients[id]
		p := id.Principal()
		if o.clients != nil {
			entry := clientMAC{public: c.Key, number: c.Number}
			if before != nil && before.clients[id].public == c.Key {
				entry.mac = before.clients[id].mac
			}
			if entry.mac == nil {
				var err error
				if entry.mac, err = newMACKey(k.key.exchange, c.Key.Exchange, k.cluster, id, wire.ReplicaID(k.self.ID)); err != nil {
					unusable = errors.Join(unusable, fmt.Errorf("with %v: %w", p, err))
					continue
				}
			}
			o.clients[id] = entry
		}
		o.public[p] = c.Key
	}
	return o, unusable
}

// Bytes returns the Ed25519 key, then the X25519 key: 64 bytes.
func (k PublicKey) Bytes() []byte { return append(k.Sign[:], k.Exchange[:]...) }

// ParsePublicKey is the inverse of PublicKey.Bytes. It refuses unusable keys: an exchange key of small order (RFC 7748
// section 6.1) would give the same secret with every other key. The result depends on the bytes alone.
func ParsePublicKey(b []byte) (PublicKey, error) {
	var k PublicKey
	if len(b) != len(k.Sign)+len(k.Exchange) {
		return k, fmt.Errorf("public key: want %d bytes, got %d", len(k.Sign)+len(k.Exchange), len(b))
	}
	copy(k.Sign[:], b)
	copy(k.Exchange[:], b[len(k.Sign):])
	theirs, err := ecdh.X25519().NewPublicKey(k.Exchange[:])
	if err != nil {
		return PublicKey{}, fmt.Errorf("reading an X25519 public key: %w", err)
	}
	// Any private key detects a small order, since all are multiples of the cofactor.
	probe, err := ecdh.X25519().NewPrivateKey(append(make([]byte, 31), 1))
	if err != nil {
		return PublicKey{}, fmt.Errorf("checking an X25519 public key: %w", err)
	}
	if _, err := probe.ECDH(theirs); err != nil {
		return PublicKey{}, fmt.Errorf("checking an X25519 public key: %w", err)
	}
	if k.Sign == [32]byte{} {
		return PublicKey{}, errors.New("the Ed25519 public key is missing")
	}
	return k, nil
}
