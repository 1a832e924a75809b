package member

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

const memberNameMax = 256 // bytes

func byNumber(a, b fsop.Member) int { return cmp.Compare(a.ID, b.ID) }

// normal returns a configuration in canonical form, so that files with the same meaning are equal:
// members are sorted, and a key that a command has replaced is the new one, whichever of the two the
// file has.
func normal(c fsop.Configuration, keys fsop.MemberKeys) fsop.Configuration {
	c.Members = slices.Clone(c.Members)
	slices.SortFunc(c.Members, byNumber)
	for i := range c.Members {
		if k, ok := keys(c.Members[i].ID); ok {
			c.Members[i].Key, c.Members[i].Number = k.Key, k.Number
		}
	}
	return c
}

// checkMembers verifies what does not depend on the state.
func checkMembers(members []fsop.Member) error {
	if len(members) > fsop.MembersMax {
		return errors.New("too many members")
	}
	names := make(map[string]bool, len(members))
	last := fsop.FirstGateway - 1
	for _, m := range members {
		if m.ID <= last || m.ID >= fsop.NoFrontEnd || m.Name == "" || len(m.Name) > memberNameMax || names[m.Name] || len(m.Key) == 0 || len(m.Key) > fsop.MemberKeyMax {
			return errors.New("a member's number, name or key is missing, invalid or duplicate")
		}
		last, names[m.Name] = m.ID, true
	}
	return nil
}

// KeyOf returns the current key of a member.
func (ro *Roster) KeyOf(m *fsop.Member) []byte {
	if k, ok := ro.Key(m.ID); ok {
		return k.Key
	}
	return m.Key
}

// signer returns the name of the operator who has signed a message; "" if none has.
func (t *Table) signer(message, signature []byte) string {
	for _, m := range t.roster.Settings.Members {
		if m.Operator && t.Judge != nil && t.Judge.Signed(m.ID, t.roster.KeyOf(&m), message, signature) {
			return m.Name
		}
	}
	return ""
}

// keyIsFree checks a new key for a member: EINVAL if it is invalid, EEXIST if it is the current or
// first key of a member, or that of a newcomer.
func (t *Table) keyIsFree(key []byte) fsop.Status {
	if t.Judge == nil {
		return fsop.ENOTSUPP
	}
	if !t.Judge.Valid(key) {
		return fsop.EINVAL
	}
	for _, m := range t.roster.Settings.Members {
		if t.Judge.Shared(key, m.Key) || t.Judge.Shared(key, t.roster.KeyOf(&m)) {
			return fsop.EEXIST
		}
	}
	if slices.ContainsFunc(t.roster.newcomers(), func(m fsop.Member) bool { return t.Judge.Shared(key, m.Key) }) {
		return fsop.EEXIST
	}
	return fsop.OK
}

// memberMayHave is Config.MayHave for a state with settings.
func (t *Table) memberMayHave(member fsop.FrontEnd, key []byte) fsop.Status {
	switch {
	case member < fsop.FirstGateway:
		return fsop.ENOTSUPP
	case t.roster.Settings.Member(member) == nil:
		return fsop.ENOENT
	}
	return t.keyIsFree(key)
}

// take applies what has changed between the configuration taken before and c. So a client that a
// command added stays although no file has it, and one that a command removed stays away although
// files still have it. Operators that commands added are the exception: they go when the files get
// other operators. That is how the owner of the machines revokes a stolen operator's key.
func (t *Table) take(s *fsop.Settings, c fsop.Configuration) {
	others := t.hasOtherOperators(s, c)
	s.Removed = slices.Clone(s.Removed)
	next := make([]fsop.Member, 0, len(c.Members))
	for _, m := range s.Members {
		_, before := fsop.SearchMember(s.Taken.Members, m.ID)
		_, now := fsop.SearchMember(c.Members, m.ID)
		if now || !before && (!m.Operator || !others) {
			next = append(next, m)
		} else if _, replaced := t.roster.Key(m.ID); replaced || (m.Operator && t.super.FeatureLevel >= fsop.LevelRevoked) {
			s.Removed = append(s.Removed, m.ID)
		}
	}
	for _, m := range c.Members {
		s.Highest = max(s.Highest, m.ID)
		at, known := fsop.SearchMember(next, m.ID)
		i, before := fsop.SearchMember(s.Taken.Members, m.ID)
		taken := slices.ContainsFunc(next, func(o fsop.Member) bool { return o.ID != m.ID && o.Name == m.Name })
		switch {
		case !known:
			if !before && !taken && !slices.Contains(s.Removed, m.ID) {
				next = slices.Insert(next, at, m)
			}
		case before && !sameMember(m, s.Taken.Members[i]), !before && m.Name == next[at].Name:
			if taken {
				m.Name = next[at].Name
			}
			next[at] = m
		}
	}
	s.Members, s.Taken = next, c
}

// hasOtherOperators reports whether c changes the operators of the configuration taken before. It
// is no change if c only repeats commands that have added an operator or replaced its key.
func (t *Table) hasOtherOperators(s *fsop.Settings, c fsop.Configuration) bool {
	before, now := operators(s.Taken.Members), operators(c.Members)
	if t.super.FeatureLevel >= fsop.LevelRevoked {
		before = operators(normal(s.Taken, t.roster.Key).Members)
		now = slices.DeleteFunc(now, func(m fsop.Member) bool {
			_, taken := fsop.SearchMember(before, m.ID)
			added := s.Member(m.ID)
			return !taken && added != nil && added.Operator && bytes.Equal(m.Key, t.roster.KeyOf(added))
		})
	}
	return !slices.EqualFunc(before, now, sameMember)
}

func operators(members []fsop.Member) []fsop.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m fsop.Member) bool { return !m.Operator })
}

func sameMember(m, o fsop.Member) bool {
	return m.ID == o.ID && m.Name == o.Name && m.Backup == o.Backup && m.Operator == o.Operator && m.Number == o.Number && bytes.Equal(m.Key, o.Key)
}

func settingsKey(part uint64) tree.Key { return tree.Key{Hi: layout.SettingsTag, Lo: part} }

// storeSettings puts settings in force.
func (t *Table) storeSettings(s *fsop.Settings) fsop.Status {
	if checkSettings(s) != nil {
		return fsop.EINVAL
	}
	b := fsop.AppendValue(nil, s)
	if len(b) > fsop.SettingsSizeMax {
		return fsop.EFBIG
	}
	t.storeParts(0, b)
	t.roster.Settings = s
	t.effects.Invalidate()
	return fsop.OK
}

func checkSettings(s *fsop.Settings) error {
	return errors.Join(checkMembers(s.Members), checkMembers(s.Taken.Members))
}

// loadSettings reads the settings from the tree; nil if there are none.
func loadSettings(r tree.Reader) (*fsop.Settings, error) {
	b := loadParts(r, 0)
	if b == nil {
		return nil, nil
	}
	s := new(fsop.Settings)
	if fsop.DecodeAll(b, s) != nil || s.Version == 0 || checkSettings(s) != nil {
		return nil, errors.New("invalid settings")
	}
	return s, nil
}

// storeParts stores bytes in the tree, in pages from part first on.
func (t *Table) storeParts(first uint64, b []byte) {
	t.tree.PutLong(settingsKey(first), settingsKey(first+fsop.SettingsParts-1), b)
}

func loadParts(r tree.Reader, first uint64) []byte {
	return layout.GetLong(r, settingsKey(first), settingsKey(first+fsop.SettingsParts-1))
}
