package clusterdir

import (
	"errors"
	"fmt"
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// Role is what its keys make of a replica's process.
type Role int

// The roles.
const (
	Member   Role = iota + 1 // it has the key that the newest epoch names
	Newcomer                 // it has an unused join key
	Retired                  // a change has removed or replaced it
)

// Standing is a replica's place in the newest epoch.
type Standing struct {
	Role    Role
	Key     auth.Identity  // of a member or newcomer
	KeyFile string         // that has Key
	Entry   config.Replica // of a member; a retired replica's last one, if that is known
}

// ErrKeyLost says that a replica still belongs to the group, but lacks the key that it has made.
var ErrKeyLost = errors.New("has lost its key")

// KeyLost returns ErrKeyLost with advice.
func KeyLost(id wire.ReplicaID, dir string, number uint64) error {
	return fmt.Errorf("replica %d %w: since the replicas were changed, its data directory holds that, and %s has none for epoch %d. "+
		"If --dir is right and its disk is mounted, an operator must run bfsd member replace %d --host HOST, with this machine or another", id, ErrKeyLost, dir, number, id)
}

// Standing returns the replica's place at the end of a chain that began with file. It fails if the
// keys are wrong or lost.
func (k *ReplicaKeys) Standing(file *config.Cluster, chain *epoch.Chain) (Standing, error) {
	h, now := k.now(), chain.Cluster()
	last, after, served := h.lastEntry(file, chain, k.id)
	// The given key is old if a made one has served since, unless another was given at that time.
	fresh := h.given != nil && h.given.public != h.past.Spent && (h.past.Spent != auth.PublicKey{} || !served)
	switch key := h.named(now, k.id); {
	case key != nil && (!fresh || key.public == h.given.public):
		return Standing{Member, key.identity, key.path, now.Replicas[k.id]}, nil
	case key != nil:
		return Standing{}, fmt.Errorf("%s is not the key of replica %d, which has its current one in %s: move the first file away, or give a newcomer a --dir of its own", h.given.path, k.id, key.path)
	case fresh && h.given.joins():
		return Standing{Role: Newcomer, Key: h.given.identity, KeyFile: h.given.path}, nil
	case fresh || served && len(after) == 0 && h.find(last.Key) != nil:
		return Standing{}, k.wrongKey(h, now)
	case k.removedBy(after) || int64(k.id) >= int64(now.N()) || len(after) == 0 && len(h.made) == 0 && len(chain.Links()) == 0:
		return Standing{Role: Retired, Entry: last}, nil
	}
	return Standing{}, KeyLost(k.id, k.dir, chain.Epoch())
}

// wrongKey describes a key that no link has made old.
func (k *ReplicaKeys) wrongKey(h heldKeys, now *config.Cluster) error {
	key := h.given
	if key == nil || key.joins() {
		key = &h.made[0]
	}
	_, err := now.Keyring(key.identity)
	if now.Epoch.Number > 0 {
		err = fmt.Errorf("%w; if the data directory was lost, bfsd member replace %d gives the replica a new key", err, k.id)
	}
	return err
}

// lastEntry returns the newest entry that has had one of the replica's keys, and the links since.
// Without one, it returns all links.
func (h heldKeys) lastEntry(file *config.Cluster, chain *epoch.Chain, id wire.ReplicaID) (_ config.Replica, after []*epoch.Link, ok bool) {
	own := func(key auth.PublicKey) bool { return key == h.past.Last.Key || h.find(key) != nil }
	if h.named(chain.Cluster(), id) != nil {
		return chain.Cluster().Replicas[id], nil, true
	}
	links, entry := chain.Links(), h.past.Last
	if h.named(file, id) != nil && entry == (config.Replica{}) {
		entry = file.Replicas[id]
	}
	for i, link := range slices.Backward(links) {
		o := &link.Change
		if int64(id) < int64(len(o.Replicas)) && own(o.Replicas[id].Key) {
			return o.Replicas[id].Config(id), links[i+1:], true
		}
		// Only the first link, or one after init --replace, has a key that no earlier link names.
		if int64(id) < int64(len(o.From)) && own(o.From[id]) && (i == 0 || links[i-1].Change.Replicas[id].Key != o.From[id]) {
			entry.ID, entry.Key = id, o.From[id]
			return entry, links[i:], true
		}
	}
	return entry, links, entry != config.Replica{}
}

func (k *ReplicaKeys) removedBy(links []*epoch.Link) bool {
	return slices.ContainsFunc(links, func(l *epoch.Link) bool {
		return int64(k.id) >= int64(len(l.Change.Replicas)) || l.Change.Replicas[k.id].New
	})
}
