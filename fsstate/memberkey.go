package fsstate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"bfsd/internal/tree"
)

// Limits of the table of members' keys.
const (
	// memberKeysMax is the maximum number of members that have a key by an order.
	memberKeysMax = 1024
	// KeyNumberMax is how often one member's key can be replaced: there are as many ranges of request numbers (package wire,
	// KeyNumberMax).
	KeyNumberMax = 3072

	memberKeyMax  = 256 // bytes of a key, which follows memberKeyHead in its record
	memberKeyHead = 8 + 4
)

// MemberKey is the key that an operator's order gave to a member of the cluster, in place of the configured one. Only
// Config.MayHave interprets its bytes. It is replicated state, so it takes effect at the same point of the order on all replicas,
// and is restored with the state.
type MemberKey struct {
	Member  FrontEnd
	Number  uint32 // how often the member's key was replaced; the configured key has number 0
	Version uint64 // the table's version after the order
	Key     []byte
}

// MemberKeys returns the key that a member has by an order; false if it has none.
type MemberKeys func(member FrontEnd) (MemberKey, bool)

// memberKeys is the table in force, nil if it is empty. It is immutable.
type memberKeys struct {
	version uint64      // the number of executed orders
	keys    []MemberKey // by member
}

func (t *memberKeys) search(member FrontEnd) (int, bool) {
	return slices.BinarySearchFunc(t.keys, member, func(k MemberKey, m FrontEnd) int { return cmp.Compare(k.Member, m) })
}

// find is a MemberKeys.
func (t *memberKeys) find(member FrontEnd) (MemberKey, bool) {
	if t == nil {
		return MemberKey{}, false
	}
	i, ok := t.search(member)
	if !ok {
		return MemberKey{}, false
	}
	return t.keys[i], true
}

// with returns the table after an order.
func (t *memberKeys) with(k MemberKey) *memberKeys {
	next := &memberKeys{version: k.Version}
	if t != nil {
		next.keys = slices.Clone(t.keys)
	}
	i, ok := next.search(k.Member)
	if ok {
		next.keys[i] = k
	} else {
		next.keys = slices.Insert(next.keys, i, k)
	}
	return next
}

// MemberKeys returns the version of the table of members' keys, 0 before the first order, and its content, by member. It must not
// be changed.
func (fs *FS) MemberKeys() (version uint64, keys []MemberKey) { return fs.view().memberKeys() }

// MemberKeys is FS.MemberKeys for the frozen state.
func (s *Snapshot) MemberKeys() (version uint64, keys []MemberKey) { return s.view().memberKeys() }

func (v view) memberKeys() (version uint64, keys []MemberKey) {
	if v.super.keys == nil {
		return 0, nil
	}
	return v.super.keys.version, v.super.keys.keys
}

// MemberKey returns the key that a member has by an order; false if it has none.
func (fs *FS) MemberKey(member FrontEnd) (MemberKey, bool) { return fs.super.keys.find(member) }

func memberRecordKey(member FrontEnd) tree.Key { return tree.Key{Hi: memberTag, Lo: uint64(member)} }

// storeKey puts a key into the table, and into the tree as its version, number and bytes.
func (fs *FS) storeKey(k MemberKey) {
	b := binary.BigEndian.AppendUint64(fs.page[:0], k.Version)
	b = binary.BigEndian.AppendUint32(b, k.Number)
	fs.tree.Put(memberRecordKey(k.Member), append(b, k.Key...))
	fs.super.keys = fs.super.keys.with(k)
}

var errMemberKeys = errors.New("invalid table of members' keys")

// loadKeys reads the table from the tree.
func (fs *FS) loadKeys() (*memberKeys, error) {
	var t memberKeys
	valid := true
	fs.tree.Reader().Scan(memberRecordKey(0), memberRecordKey(^FrontEnd(0)), func(k tree.Key, b []byte) bool {
		if len(b) <= memberKeyHead || len(b) > memberKeyHead+memberKeyMax || len(t.keys) == memberKeysMax {
			valid = false
			return false
		}
		m := MemberKey{
			Member: FrontEnd(k.Lo), Version: binary.BigEndian.Uint64(b), Number: binary.BigEndian.Uint32(b[8:]),
			Key: bytes.Clone(b[memberKeyHead:]),
		}
		valid = m.Version > 0 && m.Number > 0 && m.Number <= KeyNumberMax
		t.version = max(t.version, m.Version)
		t.keys = append(t.keys, m)
		return valid
	})
	if !valid {
		return nil, errMemberKeys
	}
	if len(t.keys) == 0 {
		return nil, nil
	}
	return &t, nil
}
