package fsstate

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"

	"bfsd/internal/tree"
)

// rulesSettings is the version from which the state has Settings, which decide whose orders are valid.
const rulesSettings Rules = 2

// KnowSettings reports whether states under these rules have Settings.
func (r Rules) KnowSettings() bool { return r >= rulesSettings }

// Settings list the clients of the cluster. They begin with what the replicas' cluster.toml files say, and change by orders, and
// when a quorum of those files changes (VoteSettings). They are immutable.
type Settings struct {
	Version uint64        // the number of changes, from 1
	Members []Member      // by number
	Highest FrontEnd      // the highest number ever given: export policies and replies refer to numbers, so none is reused
	Removed []FrontEnd    // by orders, or after an order gave them a key: no file can restore these members
	Resized Resized       // which limits an order has set: it overrides the file
	Taken   Configuration // cluster.toml as it was taken over last
}

// Resized names limits.
type Resized struct{ Bytes, Inodes bool }

// Member is a client of the cluster other than the replicas' own front ends.
type Member struct {
	ID       FrontEnd
	Name     string
	Backup   bool   // may copy the whole state
	Operator bool   // may give orders
	Key      []byte // unless an order replaced it: see MemberKey
	Number   uint32 // of the key
}

// Configuration is the part of cluster.toml that the state takes over.
type Configuration struct {
	MaxBytes  uint64
	MaxInodes uint64
	Members   []Member
	Protocol  [32]byte // the digest of settings that must be equal on all replicas, and that stay in the file
}

// Judge interprets members' keys. Its answers depend on its arguments alone.
type Judge interface {
	// Valid reports whether the bytes are a valid key.
	Valid(key []byte) bool
	// Shared reports whether the owner of one key could act as the owner of the other.
	Shared(a, b []byte) bool
	// Signed reports whether a member signed a message with a key.
	Signed(by FrontEnd, key, message, signature []byte) bool
}

// Limits of Settings.
const (
	membersMax    = 1024
	memberNameMax = 256 // bytes

	settingsParts   = 256
	settingsSizeMax = settingsParts * pageSize // of their encoding, and of a configuration's
)

func byNumber(a, b Member) int { return cmp.Compare(a.ID, b.ID) }

func searchMember(members []Member, id FrontEnd) (int, bool) {
	return slices.BinarySearchFunc(members, id, func(m Member, id FrontEnd) int { return cmp.Compare(m.ID, id) })
}

// Member returns the member with a number, nil if there is none.
func (s *Settings) Member(id FrontEnd) *Member {
	if i, ok := searchMember(s.Members, id); ok {
		return &s.Members[i]
	}
	return nil
}

// admits reports whether a front end may execute operations.
func (v view) admits(via FrontEnd) bool {
	s := v.super.settings
	return s == nil || via < FirstGateway || via == LocalFrontEnd || s.Member(via) != nil
}

// normal returns a configuration in canonical form, so that files with the same meaning are equal: members are sorted, and a key
// that an order has replaced is the new one, whichever of the two the file has.
func (c Configuration) normal(keys MemberKeys) Configuration {
	c.Members = slices.Clone(c.Members)
	slices.SortFunc(c.Members, byNumber)
	for i := range c.Members {
		if k, ok := keys(c.Members[i].ID); ok {
			c.Members[i].Key, c.Members[i].Number = k.Key, k.Number
		}
	}
	return c
}

// Digest identifies a configuration.
func (c Configuration) Digest() [32]byte { return sha256.Sum256(appendValue(nil, &c)) }

// checkMembers verifies what does not depend on the state.
func checkMembers(members []Member) error {
	if len(members) > membersMax {
		return errors.New("too many members")
	}
	names := make(map[string]bool, len(members))
	last := FirstGateway - 1
	for i := range members {
		m := &members[i]
		if m.ID <= last || m.ID >= NoFrontEnd || m.Name == "" || len(m.Name) > memberNameMax || names[m.Name] || len(m.Key) == 0 || len(m.Key) > memberKeyMax {
			return errors.New("a member's number, name or key is missing, invalid or duplicate")
		}
		last, names[m.Name] = m.ID, true
	}
	return nil
}

// keyOf returns the current key of a member.
func (s *super) keyOf(m *Member) []byte {
	if k, ok := s.keys.find(m.ID); ok {
		return k.Key
	}
	return m.Key
}

func (fs *FS) signedByOperator(message, signature []byte) bool {
	return fs.judge != nil && slices.ContainsFunc(fs.super.settings.Members, func(m Member) bool {
		return m.Operator && fs.judge.Signed(m.ID, fs.super.keyOf(&m), message, signature)
	})
}

// keyIsFree checks a new key for a member: EINVAL if it is invalid, EEXIST if it is the current or first key of a member.
func (fs *FS) keyIsFree(key []byte) Status {
	if fs.judge == nil {
		return ENOTSUPP
	}
	if !fs.judge.Valid(key) {
		return EINVAL
	}
	for i := range fs.super.settings.Members {
		m := &fs.super.settings.Members[i]
		if fs.judge.Shared(key, m.Key) || fs.judge.Shared(key, fs.super.keyOf(m)) {
			return EEXIST
		}
	}
	return OK
}

// memberMayHave is Config.MayHave for a state with settings.
func (fs *FS) memberMayHave(member FrontEnd, key []byte) Status {
	switch {
	case member < FirstGateway:
		return ENOTSUPP
	case fs.super.settings.Member(member) == nil:
		return ENOENT
	}
	return fs.keyIsFree(key)
}

// take applies what has changed between the configuration taken before and c. So a client that an order added stays although no
// file has it, and one that an order removed stays away although files still have it. Operators that orders added are the
// exception: they go when the files get other operators. That is how the owner of the machines revokes a stolen operator's key.
func (s *Settings) take(c Configuration, keys MemberKeys) {
	others := !slices.EqualFunc(operators(s.Taken.Members), operators(c.Members), func(a, b Member) bool { return a.equal(&b) })
	s.Removed = slices.Clone(s.Removed)
	next := make([]Member, 0, len(c.Members))
	for _, m := range s.Members {
		_, before := searchMember(s.Taken.Members, m.ID)
		_, now := searchMember(c.Members, m.ID)
		if now || !before && (!m.Operator || !others) {
			next = append(next, m)
		} else if _, ordered := keys(m.ID); ordered {
			s.Removed = append(s.Removed, m.ID)
		}
	}
	for _, m := range c.Members {
		s.Highest = max(s.Highest, m.ID)
		at, known := searchMember(next, m.ID)
		i, before := searchMember(s.Taken.Members, m.ID)
		taken := slices.ContainsFunc(next, func(o Member) bool { return o.ID != m.ID && o.Name == m.Name })
		switch {
		case !known:
			if !before && !taken && !slices.Contains(s.Removed, m.ID) {
				next = slices.Insert(next, at, m)
			}
		case before && !m.equal(&s.Taken.Members[i]), !before && m.Name == next[at].Name:
			if taken {
				m.Name = next[at].Name
			}
			next[at] = m
		}
	}
	s.Members, s.Taken = next, c
}

func operators(members []Member) (out []Member) {
	for _, m := range members {
		if m.Operator {
			out = append(out, m)
		}
	}
	return out
}

func (m *Member) equal(o *Member) bool {
	return m.ID == o.ID && m.Name == o.Name && m.Backup == o.Backup && m.Operator == o.Operator && m.Number == o.Number && bytes.Equal(m.Key, o.Key)
}

func settingsKey(part uint64) tree.Key { return tree.Key{Hi: settingsTag, Lo: part} }

// storeParts stores bytes in the tree, in pages from part first on.
func (fs *FS) storeParts(first uint64, b []byte) {
	fs.tree.DeleteRange(settingsKey(first), settingsKey(first+settingsParts-1))
	for part := first; len(b) > 0; part++ {
		n := min(len(b), pageSize)
		fs.tree.Put(settingsKey(part), b[:n])
		b = b[n:]
	}
}

// loadParts reads what storeParts stored; nil if there is nothing.
func (fs *FS) loadParts(first uint64) (b []byte) {
	next := first
	fs.tree.Reader().Scan(settingsKey(first), settingsKey(first+settingsParts-1), func(k tree.Key, part []byte) bool {
		if k.Lo == next {
			b, next = append(b, part...), next+1
		}
		return k.Lo < next
	})
	return b
}

// storeSettings puts settings in force.
func (fs *FS) storeSettings(s *Settings) Status {
	if s.check() != nil {
		return EINVAL
	}
	b := appendValue(nil, s)
	if len(b) > settingsSizeMax {
		return EFBIG
	}
	fs.storeParts(0, b)
	fs.super.settings = s
	fs.effects.rules = true
	return OK
}

func (s *Settings) check() error {
	return errors.Join(checkMembers(s.Members), checkMembers(s.Taken.Members))
}

var errSettings = errors.New("invalid settings")

// loadSettings reads the settings from the tree; nil if there are none.
func (fs *FS) loadSettings() (*Settings, error) {
	b := fs.loadParts(0)
	if b == nil {
		return nil, nil
	}
	s := new(Settings)
	if decodeAll(b, s) != nil || s.Version == 0 || s.check() != nil {
		return nil, errSettings
	}
	return s, nil
}

// Settings returns the settings in force, nil while the state has none. They must not be changed.
func (fs *FS) Settings() *Settings { return fs.super.settings }

// Settings is FS.Settings for the frozen state.
func (s *Snapshot) Settings() *Settings { return s.super.settings }
