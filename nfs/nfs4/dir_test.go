package nfs4_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

func listing(cookie uint64, most uint32, attributes []uint32) *nfsv4.NfsArgop4_OP_READDIR {
	return &nfsv4.NfsArgop4_OP_READDIR{Opreaddir: nfsv4.Readdir4args{Cookie: cookie, Maxcount: most, AttrRequest: attributes}}
}

// list lists a directory with as many calls as it takes.
func (c *client) list(most uint32, attributes []uint32, dir ...op) map[string]nfsv4.Fattr4 {
	c.t.Helper()
	entries := make(map[string]nfsv4.Fattr4)
	for cookie, eof := uint64(0), false; !eof; {
		res := c.do(okay, append(dir, listing(cookie, most, attributes))...)
		got := &res[len(res)-1].(*nfsv4.NfsResop4_OP_READDIR).Opreaddir.(*nfsv4.Readdir4res_NFS4_OK).Resok4
		if size := got.GetEncodedSizeBytes(); size > int(most) {
			c.t.Fatalf("the client asked for %d bytes and gets %d", most, size)
		}
		if eof = got.Reply.Eof; got.Reply.Entries == nil && !eof {
			c.t.Fatal("a listing has neither entries nor an end")
		}
		for e := got.Reply.Entries; e != nil; e = e.Nextentry {
			if _, twice := entries[e.Name]; twice || e.Cookie < 3 {
				c.t.Fatalf("entry %q has cookie %d, and was listed before: %v", e.Name, e.Cookie, twice)
			}
			entries[e.Name], cookie = e.Attrs, e.Cookie
		}
	}
	return entries
}

func TestListingsFitWhatTheClientAskedFor(t *testing.T) {
	c := start(t)
	var names []string
	c.do(okay, root, mkdir("dir"))
	dir := []op{root, lookup("dir")}
	for i := range 40 {
		name := fmt.Sprint(i, strings.Repeat("n", i*6))
		names = append(names, name)
		c.do(okay, append(dir, symlink(name, "target"))...)
	}
	slices.Sort(names)
	everything := []uint32{^uint32(0), ^uint32(1<<16 | 1<<22), ^uint32(0)}
	for _, attributes := range [][]uint32{nil, mask(nfsv4.FATTR4_FILEID), everything} {
		for _, most := range []uint32{1100, 1500, 4096, 1 << 20, 1<<32 - 1} {
			if got := slices.Sorted(maps.Keys(c.list(most, attributes, dir...))); !slices.Equal(got, names) {
				t.Errorf("%d bytes with attributes %x: %d entries, want %d", most, attributes, len(got), len(names))
			}
		}
		for _, most := range []uint32{0, 1, 16, 50} {
			c.do(nfsv4.NFS4ERR_TOOSMALL, append(dir, listing(0, most, attributes))...)
		}
	}
	for name, a := range c.list(4096, mask(nfsv4.FATTR4_TYPE, nfsv4.FATTR4_FILEID, nfsv4.FATTR4_RDATTR_ERROR), dir...) {
		got, want := attributes(t, &a), c.attr(nfsv4.FATTR4_FILEID, append(dir, lookup(name))...)
		if got[nfsv4.FATTR4_TYPE] != uint64(nfsv4.NF4LNK) || got[nfsv4.FATTR4_FILEID] != want {
			t.Errorf("%s has attributes %v, want file %d", name, got, want)
		}
	}
}

func TestListingsAreRefusedWithTheRightStatus(t *testing.T) {
	c := start(t)
	c.furnish()
	verified, later := listing(0, 4096, nil), listing(3, 4096, nil)
	verified.Opreaddir.Cookieverf[0], later.Opreaddir.Cookieverf[0] = 1, 1
	c.refuses([]refusal{
		{"a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), listing(0, 4096, nil)}},
		{"from the cookie of a dot", nfsv4.NFS4ERR_BAD_COOKIE, []op{root, listing(1, 4096, nil)}},
		{"from a cookie that none is", nfsv4.NFS4ERR_BAD_COOKIE, []op{root, listing(77, 4096, nil)}},
		{"from the beginning with a verifier", nfsv4.NFS4ERR_BAD_COOKIE, []op{root, verified}},
		{"with another's verifier", nfsv4.NFS4ERR_NOT_SAME, []op{root, later}},
		{"with times to be set", nfsv4.NFS4ERR_INVAL, []op{root, listing(0, 4096, mask(nfsv4.FATTR4_TIME_ACCESS_SET))}},
	})
	c.do(nfsv4.NFS4ERR_TOOSMALL, root, lookup("closed"), listing(0, 15, nil)) // even without entries
	c.as(1001, 1).refuses([]refusal{
		{"another's closed directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("closed"), listing(0, 4096, nil)}},
	})
	if got := c.list(4096, nil, root, lookup("closed")); len(got) != 0 {
		t.Errorf("an empty directory has %v", got)
	}
}
