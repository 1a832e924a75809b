// Package chaintest makes valid chains of epochs for tests, without running a cluster. The replicas'
// addresses are for package simnet.
package chaintest

import (
	"fmt"
	"sync"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/wire"
)

// History is a cluster with all its epochs and private keys. It begins with four replicas.
type History struct {
	Gateway auth.Identity
	Links   []*epoch.Link

	t        testing.TB
	operator auth.Identity
	chains   []*epoch.Chain // by epoch
	private  sync.Map       // by public key
	machines int
}

// New makes a cluster in epoch 0.
func New(t testing.TB) *History {
	h := &History{t: t}
	o := config.Options{Gateways: []string{"gateway"}, Operators: []string{"operator"}}
	for range 4 {
		o.Replicas = append(o.Replicas, config.Addresses{Peer: h.machine().Peer})
	}
	first, ids, err := config.Generate(o)
	h.Must(err)
	for _, id := range ids {
		h.private.Store(id.Key.Public(), id.Key)
	}
	h.Gateway, h.operator, h.chains = ids[4], ids[5], []*epoch.Chain{epoch.Begin(first)}
	return h
}

// Must ends the test after an error.
func (h *History) Must(err error) {
	h.t.Helper()
	kit.Must(h.t, err)
}

// In returns the cluster.toml of an epoch.
func (h *History) In(number int) *config.Cluster { return h.chains[number].Cluster() }

// Keeper returns one that has the links up to an epoch in memory.
func (h *History) Keeper(number int) *follow.Keeper {
	k, err := follow.Open(h.In(0), "")
	h.Must(err)
	for _, l := range h.Links[:number] {
		h.Must(k.Adopt(l))
	}
	return k
}

// Replica returns a replica's keyring in an epoch. It is safe on any goroutine.
func (h *History) Replica(in *config.Cluster, id int) *auth.Keyring {
	key, _ := h.private.Load(in.Replicas[id].Key)
	keys, err := in.Keyring(auth.Identity{Cluster: in.ID, Principal: wire.ReplicaID(id).Principal(), Key: key.(*auth.PrivateKey)})
	h.Must(err)
	return keys
}

// Resize adds an epoch with n replicas.
func (h *History) Resize(n int) *epoch.Link {
	return h.change(func(o *epoch.Change) {
		for len(o.Replicas) < n {
			o.Replicas = append(o.Replicas, h.machine())
		}
		o.Replicas = o.Replicas[:n]
	})
}

// Replace adds an epoch in which a replica has another address.
func (h *History) Replace(id int) *epoch.Link {
	return h.change(func(o *epoch.Change) { o.Replicas[id] = h.machine() })
}

func (h *History) machine() epoch.Replica {
	h.machines++
	return epoch.Replica{Peer: fmt.Sprintf("127.0.0.1:%d", 7000+h.machines), New: true}
}

func (h *History) change(edit func(*epoch.Change)) *epoch.Link {
	now := h.In(len(h.Links))
	o := new(epoch.Ledger).Draft(now, epoch.Operators(now.Clients)[0], now.Clients)
	edit(o)
	for i := range o.Replicas {
		key := auth.GenerateKey()
		o.Replicas[i].Key = key.Public()
		h.private.Store(key.Public(), key)
	}
	operator, err := now.Keyring(h.operator)
	h.Must(err)
	l := &epoch.Link{Signed: *o.Sign(operator), Seq: wire.Seq(128 * o.Epoch), Root: config.Root{1}}
	for id := range now.Quorum() {
		l.Seals = append(l.Seals, l.Seal(wire.ReplicaID(id), h.Replica(now, id)))
	}
	next, err := h.chains[len(h.Links)].Extend(l)
	h.Must(err)
	h.chains, h.Links = append(h.chains, next), append(h.Links, l)
	return l
}
