package backup

import (
	"strings"

	"bfsd/fsstate/fsop"
)

// modeWithoutACL returns the widest mode that, without the ACL, gives nobody more than the ACL did.
// A file's own mode has the mask in place of the group's permissions. And without their entries,
// named users fall to the group or to the others, and members of named groups to the others.
func modeWithoutACL(mode uint32, acl fsop.ACL) uint32 {
	mask := mode >> 3 & 7
	group, other := mask, mode&7
	for e := range acl.All() {
		if e.Tag == fsop.ACLOwningGroup || e.Tag == fsop.ACLUser {
			group &= e.Perm
		}
		if e.Tag.Named() {
			other &= e.Perm & mask
		}
	}
	return mode&^0o77 | group<<3 | other
}

// accessRecord returns the text of an access ACL for a file whose header has this mode.
//
// bsdtar takes the mode from that text, even if it sets no ACL. So where the text says more than the
// mode, a comment follows with the mode's entries. For libacl, and so for GNU tar, a comment ends
// with its line. For bsdtar it ends at a comma, and the later entries count.
func accessRecord(acl fsop.ACL, mode uint32) string {
	var narrowed []string
	for e := range acl.All() {
		narrow := e
		switch e.Tag {
		case fsop.ACLOwningGroup:
			narrow.Perm = mode >> 3 & 7
		case fsop.ACLOther:
			narrow.Perm = mode & 7
		default:
		}
		if narrow != e {
			narrowed = append(narrowed, strings.TrimSpace(fsop.NewACL(narrow).String()))
		}
	}
	comment := ""
	if narrowed != nil {
		comment = "#," + strings.Join(narrowed, ",") // libacl refuses a newline after it
	}
	return acl.String() + comment
}
