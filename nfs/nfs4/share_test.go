package nfs4_test

import (
	"slices"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// No front end knows the opens of the others, so none may promise to keep them out.
func TestShareReservationsAreRefused(t *testing.T) {
	backend := fresh()
	c, other := mount(t, serve(t, backend, "one")), dial(t, serve(t, backend, "two"), "127.0.0.2")
	other.introduce()
	c.furnish()
	other.do(okay, root, opening("f", forBoth))
	for _, deny := range []uint32{forReading, forWriting, forBoth} {
		c.do(nfsv4.NFS4ERR_SHARE_DENIED, root, denying(opening("f", forBoth), deny))
		c.do(nfsv4.NFS4ERR_SHARE_DENIED, root, denying(creating("f", unchecked(sizeAttr(0))), deny))
		c.do(nfsv4.NFS4ERR_SHARE_DENIED, root, denying(creating("new", guarded(modeAttr(0o644))), deny))
	}
	c.do(nfsv4.NFS4ERR_NOENT, root, lookup("new"))
	if got := other.contents("f"); got != "data" {
		t.Errorf("the file has %q, want what it had", got)
	}
}

// An owner can go back to what some of its opens had together (RFC 8881 §18.18).
func TestEveryDowngrade(t *testing.T) {
	type mode struct{ access, deny uint32 }
	c := start(t)
	c.furnish()
	for _, tc := range []struct{ opens, allowed []mode }{
		{[]mode{{forReading, 0}}, []mode{{forReading, 0}}},
		{[]mode{{forReading, 0}, {forBoth, 0}}, []mode{{forReading, 0}, {forBoth, 0}}},
		{[]mode{{forReading, 0}, {forWriting, 0}}, []mode{{forReading, 0}, {forWriting, 0}, {forBoth, 0}}},
	} {
		for to := range uint32(16) {
			less := mode{to & 3, to >> 2}
			var id nfsv4.Stateid4
			for _, m := range tc.opens {
				id = c.state(root, opening("f", m.access))
			}
			want := nfsv4.NFS4ERR_INVAL
			if slices.Contains(tc.allowed, less) {
				want = okay
			}
			c.do(want, root, lookup("f"), downgrade(id, less.access, less.deny))
			id.Seqid = 0
			c.do(okay, root, lookup("f"), closing(id))
		}
	}
}

// Two owners' locks conflict if one is exclusive and they share a byte.
func TestEveryPairOfLocks(t *testing.T) {
	c := start(t)
	c.furnish()
	file, open := []op{root, lookup("f")}, c.state(root, opening("f", forBoth))
	ranges := []struct{ offset, length uint64 }{{0, 1}, {0, 5}, {4, 1}, {4, 2}, {5, 5}, {0, toEnd}, {9, toEnd}, {10, toEnd}}
	kinds := []nfsv4.NfsLockType4{nfsv4.READ_LT, nfsv4.WRITE_LT}
	for _, kind := range kinds {
		for _, r := range ranges {
			lock := c.state(append(file, locking(open, "a", kind, r.offset, r.length))...)
			for _, kind2 := range kinds {
				for _, r2 := range ranges {
					want := okay
					overlap := r.offset <= lastOf(r2.offset, r2.length) && r2.offset <= lastOf(r.offset, r.length)
					if overlap && (kind == nfsv4.WRITE_LT || kind2 == nfsv4.WRITE_LT) {
						want = nfsv4.NFS4ERR_DENIED
					}
					c.do(want, append(file, lockTest("b", kind2, r2.offset, r2.length))...)
					c.do(want, append(file, locking(open, "b", kind2, r2.offset, r2.length), unlocking(current, 0, toEnd))...)
				}
			}
			c.do(okay, append(file, unlocking(lock, 0, toEnd))...)
		}
	}
}

func lastOf(offset, length uint64) uint64 {
	if length == toEnd {
		return toEnd
	}
	return offset + length - 1
}
