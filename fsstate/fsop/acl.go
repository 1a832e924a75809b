package fsop

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// ACL is a POSIX access control list (acl(5)); "" is none. Each entry is a byte with its tag and
// its permissions, then its id, big-endian. Entries are sorted, so equal lists are equal strings.
// No method panics on a list that CheckACL refuses.
type ACL string

const (
	// ACLMax bounds the entries of a list, so that an inode with two still shares a leaf of the tree.
	ACLMax = 128
	// ACLEntryLen is the length of an entry, in bytes.
	ACLEntryLen = 5
)

// ACLTag says whom an entry is for. The values are stored.
type ACLTag uint8

// The tags, in the order of a list.
const (
	ACLOwner ACLTag = iota
	ACLUser
	ACLOwningGroup
	ACLGroup
	ACLMask // limits the three before it
	ACLOther
)

// Named reports whether entries with the tag have an id.
func (t ACLTag) Named() bool { return t == ACLUser || t == ACLGroup }

// ACLEntry is an entry of a list.
type ACLEntry struct {
	Tag  ACLTag
	ID   uint32 // 0 unless the tag is Named
	Perm uint32 // an octal digit of a mode
}

func (e ACLEntry) compare(o ACLEntry) int {
	return cmp.Or(cmp.Compare(e.Tag, o.Tag), cmp.Compare(e.ID, o.ID))
}

// NewACL sorts entries, and returns their list, which may be invalid.
func NewACL(entries ...ACLEntry) ACL {
	slices.SortFunc(entries, ACLEntry.compare)
	b := make([]byte, 0, len(entries)*ACLEntryLen)
	for _, e := range entries {
		b = binary.BigEndian.AppendUint32(append(b, byte(e.Tag)<<3|byte(e.Perm&7)), e.ID)
	}
	return ACL(b)
}

// Len returns the number of entries.
func (l ACL) Len() int { return len(l) / ACLEntryLen }

// Extended reports whether a valid list says more than a mode can. Only such a list has a mask.
func (l ACL) Extended() bool { return l.Len() > 3 }

// All yields the entries in order.
func (l ACL) All() iter.Seq[ACLEntry] {
	return func(yield func(ACLEntry) bool) {
		for b := l; len(b) >= ACLEntryLen; b = b[ACLEntryLen:] {
			id := binary.BigEndian.Uint32([]byte(b[1:ACLEntryLen]))
			if !yield(ACLEntry{Tag: ACLTag(b[0] >> 3), ID: id, Perm: uint32(b[0] & 7)}) {
				return
			}
		}
	}
}

// digit returns where a mode has the permissions of the entry with a tag, if it has them.
func (l ACL) digit(t ACLTag) (shift int, ok bool) {
	switch {
	case t == ACLOwner:
		return 6, true
	case t == ACLMask, t == ACLOwningGroup && !l.Extended():
		return 3, true
	}
	return 0, t == ACLOther
}

// Mode returns the nine permission bits of a file with the list.
func (l ACL) Mode() (mode uint32) {
	for e := range l.All() {
		if shift, ok := l.digit(e.Tag); ok {
			mode |= e.Perm << shift
		}
	}
	return mode
}

var minimalACL = NewACL(ACLEntry{Tag: ACLOwner}, ACLEntry{Tag: ACLOwningGroup}, ACLEntry{Tag: ACLOther})

// WithMode returns the list after a chmod. No list becomes the three entries of the mode.
func (l ACL) WithMode(mode uint32) ACL {
	entries := slices.Collect(cmp.Or(l, minimalACL).All())
	for i, e := range entries {
		if shift, ok := l.digit(e.Tag); ok {
			entries[i].Perm = mode >> shift & 7
		}
	}
	return NewACL(entries...)
}

// String returns the list as getfacl -cEn prints it.
func (l ACL) String() string {
	tags := [...]string{"user", "user", "group", "group", "mask", "other", "invalid"}
	perms := [...]string{"---", "--x", "-w-", "-wx", "r--", "r-x", "rw-", "rwx"}
	var b strings.Builder
	for e := range l.All() {
		id := ""
		if e.Tag.Named() {
			id = strconv.FormatUint(uint64(e.ID), 10)
		}
		fmt.Fprintf(&b, "%s:%s:%s\n", tags[min(e.Tag, ACLOther+1)], id, perms[e.Perm])
	}
	return b.String()
}

// CheckACL verifies a list, as acl_valid(3) does. nil and "" are valid.
func CheckACL(l *ACL) *OpError {
	if l == nil || *l == "" {
		return nil
	}
	if l.Len() > ACLMax {
		return refuse(EINVAL, "access control list of %d entries, %d at most", l.Len(), ACLMax)
	}
	var seen [ACLOther + 1]bool
	var last *ACLEntry
	for e := range l.All() {
		if e.Tag > ACLOther || e.ID == NoID || e.ID != 0 && !e.Tag.Named() || last != nil && last.compare(e) >= 0 {
			return refuse(EINVAL, "access control list with the invalid or repeated entry %v", e)
		}
		seen[e.Tag], last = true, &e
	}
	if len(*l)%ACLEntryLen != 0 || !seen[ACLOwner] || !seen[ACLOwningGroup] || !seen[ACLOther] || seen[ACLMask] != l.Extended() {
		return refuse(EINVAL, "access control list without owner, group, others or mask")
	}
	return nil
}

// ACLs are the lists of a file. Only a directory has a default list, which new files inherit.
type ACLs struct{ Access, Default ACL }

// Size returns the bytes that the lists count for.
func (l ACLs) Size() uint64 { return uint64(len(l.Access) + len(l.Default)) }

// Bare reports whether attributes prove that a file has no lists: only its contents take space.
func Bare(a *Attr) bool {
	if a.Type == TypeRegular {
		return a.Used%PageSize == 0
	}
	return a.Used == a.Size
}

// GetACL reads an inode's lists. Like GetAttr it needs no permission. SetAttr sets them.
type GetACL struct {
	Object Handle
}

// Kind implements Args.
func (*GetACL) Kind() Kind { return KindGetACL }

// GetACLResult answers GetACL. A file without an access list shows the three entries of its mode.
type GetACLResult struct {
	Head
	Attr *Attr
	ACLs ACLs
}
