package nfs4_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// The numbers of RFC 8276.
const (
	either, onlyCreate, onlyReplace = 0, 1, 2

	noXattr, xattrTooBig code = 10095, 10096
)

func getXattr(name string) op                 { return rawOp(72, name) }
func setXattr(how int, name, value string) op { return rawOp(73, how, name, value) }
func listXattrs(cookie uint64, most int) op   { return rawOp(74, cookie, most) }
func removeXattr(name string) op              { return rawOp(75, name) }

// xattrNames lists an object's attributes in replies of a size.
func (c *client) xattrNames(object op, most int) (names []string) {
	c.t.Helper()
	for cookie, eof := uint64(0), false; !eof; {
		d := c.doRaw(okay, object, listXattrs(cookie, most))
		size := d.Remaining()
		cookie = d.Uint64()
		count := d.Uint32()
		for range count {
			names = append(names, d.String(255))
		}
		if eof = d.Bool(); d.Finish() != nil || count > 1 && size > most || count == 0 && !eof {
			c.t.Fatalf("%d names in %d bytes of %d: %v", count, size, most, d.Err())
		}
	}
	return names
}

func TestExtendedAttributesAreSetReadAndRemoved(t *testing.T) {
	c := start(t).by42()
	c.furnish()
	for _, name := range []string{"f", "d"} {
		object := putFH(c.handle(root, lookup(name)))
		c.doRaw(noXattr, object, setXattr(onlyReplace, "tag", ""))
		for _, value := range []string{"blue", "", strings.Repeat("v", fsop.XattrValueMax)} {
			before := c.attr(nfsv4.FATTR4_CHANGE, object)
			d := c.doRaw(okay, object, setXattr(either, "tag", value))
			if atomic, from, to := d.Bool(), d.Uint64(), d.Uint64(); !atomic || from != before || to == from || to != c.attr(nfsv4.FATTR4_CHANGE, object) {
				t.Errorf("a change from %d to %d, atomic: %v; it was %d", from, to, atomic, before)
			}
			if got := c.doRaw(okay, object, getXattr("tag")).String(1 << 20); got != value {
				t.Errorf("read %.20q, want %.20q", got, value)
			}
		}
		c.doRaw(nfsv4.NFS4ERR_EXIST, object, setXattr(onlyCreate, "tag", ""))
		c.doRaw(okay, object, removeXattr("tag"))
		c.doRaw(noXattr, object, removeXattr("tag"))
		c.doRaw(noXattr, object, getXattr("tag"))
	}
	c.as(1001, 1).doRaw(nfsv4.NFS4ERR_ACCESS, root, lookup("f"), setXattr(either, "tag", ""))
}

func TestExtendedAttributesAreListedInParts(t *testing.T) {
	c, file := start42(t)
	var want []string
	for i := range fsop.XattrsMax {
		want = append(want, fmt.Sprintf("%0*d", fsop.XattrNameMax, i))
		c.doRaw(okay, file, setXattr(onlyCreate, want[i], ""))
	}
	c.doRaw(nfsv4.NFS4ERR_NOSPC, file, setXattr(either, "more", ""))
	c.doRaw(nfsv4.NFS4ERR_TOOSMALL, file, listXattrs(0, 255))
	for _, most := range []int{256, 1024, 1 << 30} {
		if got := c.xattrNames(file, most); !slices.Equal(got, want) {
			t.Errorf("replies of %d bytes have %d names, want %d", most, len(got), len(want))
		}
	}
}

func TestAttributesPastALimitReachNoReplica(t *testing.T) {
	g := newSite(t).gateway(100)
	c := g.mount("127.0.0.1", "desk", 1).by42()
	counts := g.count()
	for name, want := range map[string]code{"": nfsv4.NFS4ERR_INVAL, "a\x00": nfsv4.NFS4ERR_INVAL, strings.Repeat("n", 1<<19): nfsv4.NFS4ERR_NAMETOOLONG} {
		for _, o := range []op{getXattr(name), setXattr(either, name, ""), removeXattr(name)} {
			c.doRaw(want, root, o)
		}
	}
	c.doRaw(xattrTooBig, root, setXattr(either, "a", strings.Repeat("v", fsop.XattrValueMax+1)))
	c.doRaw(nfsv4.NFS4ERR_INVAL, root, setXattr(256, "a", ""))
	c.doRaw(nfsv4.NFS4ERR_BAD_COOKIE, root, listXattrs(1<<63, 100))
	for kind := fsop.KindGetXattr; kind <= fsop.KindRemoveXattr; kind++ {
		if counts[kind].Load() > 0 {
			t.Errorf("the replicas got a %v", kind)
		}
	}
}

func TestTheWayToAnExportHasNoExtendedAttributes(t *testing.T) {
	backend, _ := exported(t)
	c := directTo(backend).client(t).by42()
	c.doRaw(noXattr, root, getXattr("a"))
	c.doRaw(nfsv4.NFS4ERR_ROFS, root, setXattr(either, "a", ""))
	if got := c.xattrNames(root, 100); got != nil {
		t.Errorf("it has %q", got)
	}
}

func TestARepeatedChangeOfAnAttributeHappensOnce(t *testing.T) {
	c, file := start42(t)
	for _, o := range []op{setXattr(onlyCreate, "a", "v"), removeXattr("a")} {
		again := c.elsewhere()
		c.doRaw(okay, file, o)
		again.doRaw(okay, file, o)
	}
}
