package clusterdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// epochKeyName names the key that a replica has offered for an epoch, and a version of its plan.
const epochKeyName = "key.epoch-%d.%d"

// ReplicaKeys are a replica's private keys: the one that it was given, which is its first key or a
// join key, and those that it has made in its data directory. All are decrypted at the start, so a
// change of epochs derives no key from a passphrase. Any goroutine may use them, but only the
// process that has locked the directory may call Offer, Withdraw and Erase.
type ReplicaKeys struct {
	id         wire.ReplicaID
	cluster    auth.ClusterID
	dir        string
	passphrase []byte // nil unless a key was encrypted

	writing sync.Mutex // held while files change, and guards erased
	erased  uint64     // the epoch of the last Erase

	held atomic.Pointer[heldKeys] // changes under writing; readers never wait for the disk
}

// heldKeys is immutable.
type heldKeys struct {
	given *storedKey // nil: the file is gone
	made  []storedKey
	past  past
	left  []storedKey // old keys that could not be erased; without their secrets
}

type storedKey struct {
	identity    auth.Identity
	public      auth.PublicKey
	path        string
	epoch, plan uint64 // zero for the given key
}

// pastFile keeps what a replica must still know when its keys are erased. It is public, and exists
// only after the first change.
const pastFile = "membership"

type past struct {
	// Spent is the given key, once it is old. Its file may be read-only, and a join key is in no
	// link: only this tells it from a new one.
	Spent auth.PublicKey `json:"spent,omitzero"`
	Last  config.Replica `json:"last,omitzero"` // its entry in the last epoch that named it
}

// ReadReplicaKeys reads the keys of a replica with a data directory, and changes nothing. The error
// is fs.ErrNotExist if keyFile is missing and the directory has seen no change of replicas.
func ReadReplicaKeys(cluster *config.Cluster, id wire.ReplicaID, dir, keyFile, passphraseFile string) (*ReplicaKeys, error) {
	k := &ReplicaKeys{id: id, cluster: cluster.ID, dir: dir}
	var h heldKeys
	if text, err := os.ReadFile(k.path(pastFile)); err == nil {
		if err := json.Unmarshal(text, &h.past); err != nil {
			return nil, fmt.Errorf("%s is damaged; delete it: %w", k.path(pastFile), err)
		}
	}
	entries, _ := os.ReadDir(dir) // Lock reports a directory that cannot be used
	for _, e := range entries {
		key := storedKey{path: filepath.Join(dir, e.Name())}
		if _, err := fmt.Sscanf(e.Name(), epochKeyName, &key.epoch, &key.plan); err != nil || key.path != k.path(fmt.Sprintf(epochKeyName, key.epoch, key.plan)) {
			continue
		}
		if err := k.read(&key, cluster, passphraseFile); err != nil {
			return nil, err
		}
		h.made = append(h.made, key)
	}
	given := &storedKey{path: keyFile}
	switch err := k.read(given, cluster, passphraseFile); {
	case err == nil:
		h.given = given
	case !errors.Is(err, fs.ErrNotExist) || IsEncrypted(keyFile) || (len(h.made) == 0 && h.past == past{}):
		return nil, err
	}
	k.held.Store(&h)
	return k, nil
}

func (k *ReplicaKeys) read(key *storedKey, cluster *config.Cluster, passphraseFile string) (err error) {
	key.identity, err = readKey(key.path, func() (_ []byte, err error) {
		if k.passphrase == nil { // the file may be a pipe
			k.passphrase, err = ReadPassphrase(passphraseFile)
		}
		return k.passphrase, err
	})
	if err != nil {
		return err
	}
	key.public = key.identity.Key.Public()
	if key.identity.Principal != k.principal() && !key.joins() {
		return fmt.Errorf("%s is the key of %v, not of replica %d", key.path, key.identity.Principal, k.id)
	}
	if key.identity.Cluster != cluster.ID {
		_, err = cluster.Keyring(key.identity)
	}
	return err
}

func (s *storedKey) joins() bool {
	return s.identity.Principal == epoch.Joiner(s.public).ID.Principal()
}

func (k *ReplicaKeys) principal() wire.Principal {
	return k.id.Principal()
}

// path adds the cluster's id to a name: a cluster that is made from a backup may get the directory.
func (k *ReplicaKeys) path(name string) string {
	return filepath.Join(k.dir, name+"-"+k.cluster.String())
}

// ID is the number of the replica.
func (k *ReplicaKeys) ID() wire.ReplicaID { return k.id }

// Given returns the public half of the key that the replica was given; zero if that file is gone.
func (k *ReplicaKeys) Given() auth.PublicKey {
	if given := k.now().given; given != nil {
		return given.public
	}
	return auth.PublicKey{}
}

func (k *ReplicaKeys) now() heldKeys { return *k.held.Load() }

// find returns nil for a key that is not held.
func (h heldKeys) find(public auth.PublicKey) *storedKey {
	if i := slices.IndexFunc(h.made, func(s storedKey) bool { return s.public == public }); i >= 0 {
		return &h.made[i]
	}
	if h.given != nil && h.given.public == public {
		return h.given
	}
	return nil
}

// Has reports whether the replica has the private half of a key.
func (k *ReplicaKeys) Has(public auth.PublicKey) bool { return k.now().find(public) != nil }

// Made returns the public halves of the keys that the replica has made, and still has.
func (k *ReplicaKeys) Made() (public []string) {
	for _, key := range k.now().made {
		public = append(public, key.public.String())
	}
	return public
}

// In returns the key that an epoch names for the replica, if it has that.
func (k *ReplicaKeys) In(cluster *config.Cluster) (_ auth.Identity, ok bool) {
	if key := k.now().named(cluster, k.id); key != nil {
		return key.identity, true
	}
	return auth.Identity{}, false
}

func (h heldKeys) named(cluster *config.Cluster, id wire.ReplicaID) *storedKey {
	if int64(id) >= int64(cluster.N()) {
		return nil
	}
	return h.find(cluster.Replicas[id].Key)
}

// Offer returns the replica's key for a version of the plan, which it first makes and stores if it
// has none. It erases those for earlier versions, so a quorum must have reported this one.
func (k *ReplicaKeys) Offer(plan *epoch.Change, version uint64) (auth.PublicKey, error) {
	k.writing.Lock()
	defer k.writing.Unlock()
	if plan.Epoch <= k.erased {
		return auth.PublicKey{}, epoch.ErrOutdated
	}
	if err := k.eraseMade(func(s storedKey) bool { return s.epoch == plan.Epoch && s.plan < version }); err != nil {
		return auth.PublicKey{}, err
	}
	h := k.now()
	if i := slices.IndexFunc(h.made, func(s storedKey) bool { return s.epoch == plan.Epoch && s.plan == version }); i >= 0 {
		return h.made[i].public, Sync(k.dir) // an earlier process may have ended before that
	}
	identity := auth.Identity{Cluster: plan.Cluster, Principal: k.principal(), Key: auth.GenerateKey()}
	key := storedKey{identity, identity.Key.Public(), k.path(fmt.Sprintf(epochKeyName, plan.Epoch, version)), plan.Epoch, version}
	if err := writeKey(key.path, identity, k.passphrase); err != nil {
		return auth.PublicKey{}, err
	}
	_ = Sync(filepath.Join(k.dir, "..")) // the directory may be new; a parent that cannot be read did not get it from us
	h.made = append(slices.Clip(h.made), key)
	k.held.Store(&h)
	return key.public, nil
}

// Withdraw erases an offered key that the replicas have refused.
func (k *ReplicaKeys) Withdraw(public auth.PublicKey) error {
	k.writing.Lock()
	defer k.writing.Unlock()
	return k.eraseMade(func(s storedKey) bool { return s.public == public })
}
