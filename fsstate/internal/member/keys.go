package member

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Limits of the table of members' keys.
const (
	// KeysMax is the maximum number of members that have a key by a command.
	KeysMax       = 1024
	memberKeyHead = 8 + 4
)

// memberKeys is the table in force, nil if it is empty. It is immutable.
type memberKeys struct {
	version uint64           // the number of executed commands
	keys    []fsop.MemberKey // by member
}

func byMember(k fsop.MemberKey, m fsop.FrontEnd) int { return cmp.Compare(k.Member, m) }

// MemberKeys returns the number of replacements so far, and the keys that they have given, by
// member.
func (ro *Roster) MemberKeys() (version uint64, keys []fsop.MemberKey) {
	if ro.keys == nil {
		return 0, nil
	}
	return ro.keys.version, ro.keys.keys
}

func memberRecordKey(member fsop.FrontEnd) tree.Key {
	return tree.Key{Hi: layout.MemberTag, Lo: uint64(member)}
}

// storeKey puts a key into the table, and into the tree as its version, number and bytes.
func (t *Table) storeKey(k fsop.MemberKey) {
	b := binary.BigEndian.AppendUint64(nil, k.Version)
	b = binary.BigEndian.AppendUint32(b, k.Number)
	t.tree.Put(memberRecordKey(k.Member), append(b, k.Key...))
	_, keys := t.roster.MemberKeys()
	keys = slices.DeleteFunc(slices.Clone(keys), func(old fsop.MemberKey) bool { return old.Member == k.Member })
	i, _ := slices.BinarySearchFunc(keys, k.Member, byMember)
	t.roster.keys = &memberKeys{k.Version, slices.Insert(keys, i, k)}
}

// loadKeys reads the table from the tree.
func loadKeys(r tree.Reader) (*memberKeys, error) {
	var t memberKeys
	valid := true
	r.Scan(memberRecordKey(0), memberRecordKey(^fsop.FrontEnd(0)), func(k tree.Key, b []byte) bool {
		if len(b) <= memberKeyHead || len(b) > memberKeyHead+fsop.MemberKeyMax || len(t.keys) == KeysMax {
			valid = false
			return false
		}
		m := fsop.MemberKey{
			Member: fsop.FrontEnd(k.Lo), Version: binary.BigEndian.Uint64(b), Number: binary.BigEndian.Uint32(b[8:]),
			Key: bytes.Clone(b[memberKeyHead:]),
		}
		valid = m.Version > 0 && m.Number > 0 && m.Number <= fsop.KeyNumberMax
		t.version = max(t.version, m.Version)
		t.keys = append(t.keys, m)
		return valid
	})
	if !valid {
		return nil, errors.New("invalid table of members' keys")
	}
	if len(t.keys) == 0 {
		return nil, nil
	}
	return &t, nil
}

// SetKey executes fsop.SetKey.
func (t *Table) SetKey(a *fsop.SetKey) *fsop.SetKeyResult {
	version, keys := t.roster.MemberKeys()
	r := &fsop.SetKeyResult{Version: version}
	var o fsop.KeyCommand
	if r.Status = t.DecodeCommand(fsop.KeyCommandDomain, a.Command, a.Signature, &o); r.Status != fsop.OK {
		return r
	}
	now, replaced := t.roster.Key(o.Member)
	r.Number = now.Number
	switch {
	case o.Replaces != version || version == ^uint64(0):
		r.Status = fsop.ENOTSYNC
	case o.Number > fsop.KeyNumberMax:
		r.Status = fsop.EFBIG
	case o.Number <= now.Number || len(o.Key) == 0 || len(o.Key) > fsop.MemberKeyMax:
		r.Status = fsop.EINVAL
	case t.roster.Settings == nil && t.MayHave == nil:
		r.Status = fsop.ENOTSUPP
	case !replaced && len(keys) == KeysMax:
		r.Status = fsop.ENOSPC
	case t.roster.Settings != nil:
		r.Status = t.memberMayHave(o.Member, o.Key)
	default:
		r.Status = t.MayHave(t.roster.Key, o.Member, o.Key)
	}
	if r.Status != fsop.OK {
		return r
	}
	t.storeKey(fsop.MemberKey{Member: o.Member, Number: o.Number, Version: version + 1, Key: bytes.Clone(o.Key)})
	r.Version, r.Number = version+1, o.Number
	return r
}

// GetKeys answers fsop.GetKeys.
func (ro *Roster) GetKeys() *fsop.GetKeysResult {
	r := new(fsop.GetKeysResult)
	r.Version, r.Keys = ro.MemberKeys()
	return r
}

// Key returns the key that a member has by a command; false if it has none.
func (ro *Roster) Key(member fsop.FrontEnd) (fsop.MemberKey, bool) {
	_, keys := ro.MemberKeys()
	if i, ok := slices.BinarySearchFunc(keys, member, byMember); ok {
		return keys[i], true
	}
	return fsop.MemberKey{}, false
}
