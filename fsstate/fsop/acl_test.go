package fsop

import (
	"regexp"
	"slices"
	"testing"
)

// sampleACL has an entry of each tag.
const sampleACL ACL = "\x07\x00\x00\x00\x00" + "\x0e\x00\x00\x03\xe9" + "\x14\x00\x00\x00\x00" +
	"\x1b\xff\xff\xff\xfe" + "\x25\x00\x00\x00\x00" + "\x29\x00\x00\x00\x00"

func TestAListIsPrintedAsByGetfacl(t *testing.T) {
	const want = "user::rwx\nuser:1001:rw-\ngroup::r--\ngroup:4294967294:-wx\nmask::r-x\nother::--x\n"
	if got := sampleACL.String(); got != want || sampleACL.Mode() != 0o751 {
		t.Errorf("mode %o, and\n%s", sampleACL.Mode(), got)
	}
}

// validTags is acl(5), "Valid ACLs", with a digit for each entry's tag.
var validTags = regexp.MustCompile(`^(|025|01*23*45)$`)

func validACL(b []byte) bool {
	if len(b)%5 != 0 || len(b) > 5*128 {
		return false
	}
	var tags, last string
	for e := range slices.Chunk(b, 5) {
		tag, id := string(rune('0'+e[0]/8)), string(e[1:])
		if tag+id <= last || id == "\xff\xff\xff\xff" || tag != "1" && tag != "3" && id != "\x00\x00\x00\x00" {
			return false
		}
		tags, last = tags+tag, tag+id
	}
	return validTags.MatchString(tags)
}

func FuzzCheckACL(f *testing.F) {
	entries := slices.Collect(sampleACL.All())
	for subset := range 1 << len(entries) {
		f.Add([]byte(NewACL(slices.DeleteFunc(slices.Clone(entries), func(e ACLEntry) bool { return subset>>e.Tag&1 == 0 })...)))
	}
	for _, more := range []ACLEntry{{ACLUser, 1001, 0}, {ACLUser, NoID, 0}, {ACLGroup, 0, 0}, {ACLMask, 0, 0}, {ACLOther, 1, 0}, {31, 0, 0}} {
		f.Add([]byte(NewACL(append(slices.Clone(entries), more)...)))
	}
	f.Add([]byte(sampleACL + "\x00"))
	f.Add([]byte(sampleACL[:1]))
	f.Add([]byte(sampleACL[ACLEntryLen:] + sampleACL[:ACLEntryLen]))
	for len(entries) <= ACLMax {
		if entries = append(entries, ACLEntry{ACLUser, uint32(len(entries)), 7}); len(entries) >= ACLMax {
			f.Add([]byte(NewACL(entries...)))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		l := ACL(b)
		err, text, changed := CheckACL(&l), l.String(), l.WithMode(0o421)
		back := changed.WithMode(l.Mode())
		if (err == nil) != validACL(b) || err != nil && err.Status != EINVAL {
			t.Fatalf("%q: %v", text, err)
		}
		if err == nil && (CheckACL(&changed) != nil || changed.Mode() != 0o421 || l != "" && back != l) {
			t.Errorf("chmod makes %q of %q, and then %q", changed, text, back)
		}
	})
}
