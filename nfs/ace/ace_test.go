package ace

import (
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/tier"
)

// somebody has an id, may own the file, and is in some of the owning group (bit 0) and groups 1, 2.
type somebody struct {
	id     uint32
	owner  bool
	groups uint32
}

func everybody(yield func(somebody) bool) {
	for i := range uint32(3 * 2 * 8) {
		if !yield(somebody{id: 1 + i%3, owner: i/3%2 == 1, groups: i / 6}) {
			return
		}
	}
}

func (s somebody) matches(tag fsop.ACLTag, id uint32) bool {
	switch tag {
	case fsop.ACLOwner:
		return s.owner
	case fsop.ACLUser:
		return s.id == id
	case fsop.ACLOwningGroup, fsop.ACLGroup:
		return s.groups>>id&1 == 1
	default:
		return tag == fsop.ACLOther
	}
}

// byEntries returns the bits that RFC 8881 §6.2.1 allows and denies, by the file's own entries or
// by the inherited ones.
func (s somebody) byEntries(entries []Entry, inherited bool) (allowed, denied uint32) {
	for _, e := range entries {
		switch {
		case !s.matches(e.Who, e.ID), inherited && e.Flags&inherit == 0, !inherited && e.Flags&inheritOnly != 0:
		case e.Type == Allow:
			allowed |= e.Mask &^ denied
		default:
			denied |= e.Mask &^ allowed
		}
	}
	return allowed, denied
}

// byList returns each permission that Linux grants by itself.
func (s somebody) byList(l fsop.ACL) (perm uint32) {
	mask, member := l.Mode()>>3&7, false
	for e := range l.All() {
		switch {
		case !s.matches(e.Tag, e.ID), mask == 0 && e.Tag.Named():
		case e.Tag == fsop.ACLOwner, e.Tag == fsop.ACLOther && !member:
			return e.Perm
		case e.Tag == fsop.ACLUser:
			return e.Perm & mask
		case e.Tag != fsop.ACLOther:
			perm, member = perm|e.Perm&mask, true
		}
	}
	return perm
}

// entriesOf makes an entry of every two bytes.
func entriesOf(b []byte, dir bool) (entries []Entry) {
	principals := []Entry{
		{Who: fsop.ACLOwner},
		{Who: fsop.ACLOwningGroup},
		{Who: fsop.ACLOther},
		{Who: fsop.ACLOther},
		{Who: fsop.ACLUser, ID: 1},
		{Who: fsop.ACLUser, ID: 2},
		{Who: fsop.ACLGroup, ID: 1},
		{Who: fsop.ACLGroup, ID: 2},
	}
	for ; len(b) >= 2; b = b[2:] {
		e := principals[b[0]&7]
		if e.Type, e.Mask = uint32(b[0]>>3&1), uint32(b[1]); b[0]&16 != 0 {
			e.Mask = needsOf(dir).mask(e.Mask)
		}
		if dir {
			e.Flags = []uint32{0, 0, inherit, inherit | inheritOnly}[b[0]>>6]
		}
		entries = append(entries, e)
	}
	return entries
}

func checkTranslations(t *testing.T, b []byte, dir bool) {
	entries, n := entriesOf(b, dir), needsOf(dir)
	l, ok := Take(entries, dir)
	if !ok || fsop.CheckACL(&l.Access) != nil || fsop.CheckACL(&l.Default) != nil {
		t.Fatalf("%+v become %q: %v", entries, l, ok)
	}
	shown := Show(l, dir)
	again, _ := Take(shown, dir)
	namesOwner := slices.ContainsFunc(entries, func(e Entry) bool { return e.Who == fsop.ACLOwner && e.Flags&inherit != 0 })
	for s := range everybody {
		if allowed, _ := s.byEntries(entries, false); n.mask(s.byList(l.Access))&^allowed != 0 {
			t.Fatalf("%+v are widened to %q for %+v", entries, l.Access, s)
		}
		if s.owner && !namesOwner && l.Default != "" {
			if s.byList(l.Default) != s.byList(l.Access) {
				t.Fatalf("%+v pass on %q, where the owner has %q", entries, l.Default, l.Access)
			}
		} else if _, denied := s.byEntries(entries, true); n.mask(s.byList(l.Default))&denied != 0 {
			t.Fatalf("%+v pass on %q, against a denial for %+v", entries, l.Default, s)
		}
		for i, list := range []fsop.ACL{l.Access, l.Default} {
			if allowed, _ := s.byEntries(shown, i == 1); n.perm(allowed) != s.byList(list) {
				t.Fatalf("%q is shown as %+v, which differ for %+v", list, shown, s)
			}
		}
		if s.byList(again.Access) != s.byList(l.Access) || s.byList(again.Default) != s.byList(l.Default) {
			t.Fatalf("%q comes back as %q", l, again)
		}
	}
}

func TestEntriesAreNeverWidenedAndListsAreShownExactly(t *testing.T) {
	tier.Slow(t)
	random := rand.NewChaCha8([32]byte{})
	for i := range 10_000 {
		b := make([]byte, i%23)
		_, _ = random.Read(b)
		checkTranslations(t, b, i%2 == 0)
	}
}

func FuzzTake(f *testing.F) {
	f.Add([]byte{0x1c, 4, 0x19, 4, 0x12, 4}, false) // only the others may read
	f.Fuzz(checkTranslations)
}

func TestEveryModeComesBackWithoutAList(t *testing.T) {
	for mode := range uint32(0o1000) {
		l := fsop.ACLs{Access: fsop.ACL("").WithMode(mode)}
		if got, ok := Take(Show(l, true), true); !ok || got != l {
			t.Errorf("mode %o comes back as %q", mode, got)
		}
	}
}

func TestATeamsEntryLeavesNewFilesToTheirOwners(t *testing.T) {
	team := Entry{Flags: inherit | IsGroup, Mask: needsOf(true).mask(7), Who: fsop.ACLGroup, ID: 3000}
	l, _ := Take(slices.Insert(Show(fsop.ACLs{Access: fsop.ACL("").WithMode(0o750)}, true), 0, team), true)
	const want = "user::rwx\ngroup::r-x\ngroup:3000:rwx\nmask::rwx\nother::---\n"
	if l.Access.String() != want || l.Default.String() != want {
		t.Errorf("the lists are %q", l)
	}
}

func TestWhatNoListExpressesIsRefused(t *testing.T) {
	const audit, noPropagate = 2, 4
	for _, e := range []Entry{
		{Type: audit},
		{Flags: inherit | noPropagate},
		{Flags: fileInherit},
		{Flags: dirInherit},
		{Flags: inheritOnly},
		{Type: Deny, Mask: deleteSelf},
	} {
		if l, ok := Take([]Entry{e}, true); ok {
			t.Errorf("%+v becomes %q", e, l)
		}
	}
	if l, ok := Take([]Entry{{Flags: inherit}}, false); ok {
		t.Errorf("a file gets %q", l)
	}
}
