package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"bfsd/internal/base/tree"
	"bfsd/replica"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// A value or a reply is stored in parts, which Lo numbers. Hi is the hash of a value's key, or replyTag with client and slot. Each part
// is padded, so that even a few values make a tree of several nodes, and a state transfer takes several rounds.
const (
	replyTag = 1 << 63
	partPad  = 256
)

func valuePlace(key string) uint64 { return object(key) &^ replyTag }

func (s *kvService) get(key string) []byte        { return s.read(valuePlace(key)) }
func (s *kvService) put(key string, value []byte) { s.write(valuePlace(key), value) }

func (s *kvService) read(place uint64) (value []byte) {
	s.tree.Reader().Scan(tree.Key{Hi: place}, tree.Key{Hi: place, Lo: ^uint64(0)}, func(_ tree.Key, part []byte) bool {
		value = append(value, part[min(partPad, len(part)):]...)
		return true
	})
	return value
}

func (s *kvService) write(place uint64, value []byte) {
	var part [tree.ValueMax]byte
	k := tree.Key{Hi: place}
	for ; len(value) > 0; k.Lo++ {
		n := copy(part[partPad:], value)
		s.tree.Put(k, part[:partPad+n])
		value = value[n:]
	}
	s.tree.DeleteRange(k, tree.Key{Hi: place, Lo: ^uint64(0)})
}

// SetReply implements replica.Service.
func (s *kvService) SetReply(c wire.ClientID, slot wire.Slot, number uint64, result []byte) {
	s.write(replyTag|uint64(c)<<31|uint64(slot), append(binary.BigEndian.AppendUint64(nil, number), result...))
}

// Replies implements replica.Service.
func (s *kvService) Replies(yield func(c wire.ClientID, slot wire.Slot, number uint64, result []byte) bool) {
	s.tree.Reader().Keys(tree.Key{Hi: replyTag}, tree.Key{Hi: ^uint64(0), Lo: ^uint64(0)}, func(k tree.Key) bool {
		if k.Lo > 0 {
			return true
		}
		b := s.read(k.Hi)
		return yield(wire.ClientID(k.Hi>>31), wire.Slot(k.Hi&(1<<31-1)), binary.BigEndian.Uint64(b), b[8:])
	})
}

// Load implements replica.Service.
func (s *kvService) Load(pairs replica.Pairs) error {
	fresh := s.tree.Successor()
	err := pairs(func(key, value []byte) error {
		if len(key) != tree.KeyLen || len(value) <= partPad || len(value) > tree.ValueMax {
			return fmt.Errorf("loading a pair: a key of %d bytes with a value of %d", len(key), len(value))
		}
		fresh.Put(tree.ParseKey(key), value)
		return nil
	})
	if err == nil {
		s.tree = fresh
		s.reload()
	}
	return err
}

// reload reads what the service keeps beside a tree that was replaced.
func (s *kvService) reload() {
	s.time, _ = timeOf(s.get(timeKey))
	s.readLevel()
}

// Snapshot implements replica.Service.
func (s *kvService) Snapshot() replica.Snapshot { return kvSnapshot{s.tree.Snapshot()} }

// Rollback implements replica.Service.
func (s *kvService) Rollback(to replica.Snapshot) {
	s.tree.Rollback(to.(kvSnapshot).tree)
	s.reload()
}

// Restore implements replica.Service.
func (s *kvService) Restore(root wire.Digest, fetch transfer.Fetch, kept func(uint64)) error {
	defer s.reload()
	return s.tree.Restore(root, checked(fetch), kept)
}

// Place implements replica.Service.
func (s *kvService) Place(d wire.Digest) []byte { return s.tree.Place(d) }

// checked checks the nodes again, to catch a transfer that lets a forged one pass.
func checked(fetch transfer.Fetch) func(more []tree.Digest) ([]tree.Node, error) {
	return tree.Fetching(func(wanted []wire.Digest) ([]transfer.Node, error) {
		nodes, err := fetch(wanted)
		for _, n := range nodes {
			if sha256.Sum256(n.Encoding) != n.Digest {
				return nil, fmt.Errorf("node %v is not the one asked for", n.Digest)
			}
		}
		return nodes, err
	})
}

// kvSnapshot is a frozen kvService.
type kvSnapshot struct{ tree *tree.Snapshot }

// Root implements replica.Snapshot.
func (k kvSnapshot) Root() wire.Digest { return k.tree.Root() }

// NodesAt implements replica.Snapshot.
func (k kvSnapshot) NodesAt(digests []wire.Digest, keys [][]byte, room []byte) [][]byte {
	return k.tree.NodesAt(tree.Placing(digests, keys), room)
}

// Size implements replica.Snapshot.
func (k kvSnapshot) Size() uint64 { return k.tree.Reader().Size() }

// Diff implements replica.Snapshot.
func (k kvSnapshot) Diff(since replica.Snapshot, emit func(key, value []byte) error) error {
	before, _ := since.(kvSnapshot)
	return k.tree.Diff(before.tree, tree.Encoding(emit))
}

// Release implements replica.Snapshot.
func (k kvSnapshot) Release() { k.tree.Release() }
