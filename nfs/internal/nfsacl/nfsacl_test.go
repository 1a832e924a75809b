package nfsacl

import (
	"bytes"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/xdr"
)

func words(all ...uint32) []byte {
	var e xdr.Encoder
	for _, w := range all {
		e.Uint32(w)
	}
	return e.Bytes()
}

// shown returns a result of GETACL from its mask on, which SETACL has after its handle.
func shown(l fsop.ACLs, mask uint32) []byte {
	var head, all xdr.Encoder
	r := GetRes{Res{Attr: &nfs3.Fattr{UID: 7, GID: 8}}, mask, l}
	r.Res.Encode(&head)
	r.Encode(&all)
	return all.Bytes()[head.Len():]
}

func taken(b []byte) (l fsop.ACLs, valid bool) {
	var a SetArgs
	d := xdr.NewDecoder(append(words(0), b...))
	a.Decode(d)
	return a.Lists, d.Err() == nil && fsop.CheckACL(&a.Lists.Access) == nil && fsop.CheckACL(&a.Lists.Default) == nil
}

var sample = words(MaskAll,
	4, 4, 1, 7, 6, 4, 8, 4, 0x10, 0, 4, 0x20, 0, 0,
	5, 5, 0x1001, 7, 7, 0x1002, 1001, 5, 0x1004, 8, 0, 0x1010, 0, 5, 0x1020, 0, 1)

func TestAModeHasAMaskOnTheWireAlone(t *testing.T) {
	l, valid := taken(sample)
	if !valid || l.Access != fsop.ACL("").WithMode(0o640) || l.Default.String() != "user::rwx\nuser:1001:r-x\ngroup::---\nmask::r-x\nother::--x\n" {
		t.Fatalf("the lists are %q", l)
	}
	if got := shown(l, MaskAll); !bytes.Equal(got, sample) {
		t.Errorf("they are shown as %x", got)
	}
	if got := shown(l, Default<<1); !bytes.Equal(got, words(Default<<1, 0, 0, 5, 0)) {
		t.Errorf("the length of the default list is shown as %x", got)
	}
}

func TestUnknownTypesMakeAListInvalid(t *testing.T) {
	for _, typ := range []uint32{0, 3, 0x40, 1 << 31} {
		if l, valid := taken(words(Access, 3, 3, typ, 0, 7, 4, 0, 7, 0x20, 0, 7, 0, 0)); valid {
			t.Errorf("type %#x gives %q", typ, l)
		}
	}
}

func FuzzSetArgs(f *testing.F) {
	f.Add(sample)
	f.Add(words(Access, 1<<32-1, 1<<32-1))
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, valid := taken(b); valid {
			if again, _ := taken(shown(l, MaskAll)); again != l {
				t.Errorf("%q comes back as %q", l, again)
			}
		}
	})
}
