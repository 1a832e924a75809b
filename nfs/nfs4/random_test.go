package nfs4_test

import (
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// dice makes random operations on a few names, with stateids that the server gave for something.
type dice struct {
	*rand.Rand
	ids []nfsv4.Stateid4
}

func pick[T any](d *dice, from ...T) T { return from[d.IntN(len(from))] }

func (d *dice) operation() op {
	name, other := pick(d, "f", "d", "l", "p", "new", "closed", "x", ""), pick(d, "f", "d", "l", "new", "x")
	id := pick(d, append(d.ids, anonymous, bypass, current, invalid)...)
	id.Seqid += pick(d, 0, 0, 0, 0, 1, ^uint32(0))
	kind, offset, length := pick(d, nfsv4.READ_LT, nfsv4.WRITE_LT), pick[uint64](d, 0, 5, 1<<63, 1<<64-1), pick[uint64](d, 0, 1, 10, 1<<64-1)
	set := pick(d, nfsv4.Fattr4{}, modeAttr(0o644), modeAttr(0), sizeAttr(0), sizeAttr(10), sizeAttr(1<<63))
	mode, deny := uint32(d.IntN(4)), pick[uint32](d, 0, 0, 0, 1, 2, 3, 4)
	owner := pick(d, "a", "b")
	return pick[func() op](d,
		func() op { return root }, func() op { return root }, func() op { return root }, func() op { return lookup(name) },
		func() op { return lookup(name) }, func() op { return up }, func() op { return save }, func() op { return back }, func() op { return getFH },
		func() op { return by(owner, denying(opening(name, mode), deny)) },
		func() op { return by(owner, creating(name, pick(d, unchecked(set), guarded(set), exclusive(1)))) },
		func() op { return closing(id) }, func() op { return downgrade(id, mode, deny) }, func() op { return read(id, offset, 10) },
		func() op { return write(id, offset, "data") }, func() op { return setAttr(id, set) },
		func() op { return locking(id, owner, kind, offset, length) }, func() op { return lockingMore(id, kind, offset, length) },
		func() op { return lockTest(owner, kind, offset, length) }, func() op { return unlocking(id, offset, length) },
		func() op { return mkdir(name) }, func() op { return symlink(name, other) }, func() op { return remove(name) },
		func() op { return rename(name, other) }, func() op { return link(name) }, func() op { return secInfo(name) },
		func() op { return listing(pick[uint64](d, 0, 1, 3), 4096, mask(nfsv4.FATTR4_TYPE)) }, func() op { return &nfsv4.NfsArgop4_OP_COMMIT{} },
		func() op { return &nfsv4.NfsArgop4_OP_READLINK{} }, func() op { return access(63) }, func() op { return getAttr(nfsv4.FATTR4_SIZE) },
		func() op { return &nfsv4.NfsArgop4_OP_VERIFY{Opverify: nfsv4.Verify4args{ObjAttributes: set}} },
		func() op {
			return &nfsv4.NfsArgop4_OP_FREE_STATEID{OpfreeStateid: nfsv4.FreeStateid4args{FsaStateid: id}}
		},
		func() op {
			return &nfsv4.NfsArgop4_OP_SECINFO_NO_NAME{OpsecinfoNoName: pick(d, nfsv4.SECINFO_STYLE4_CURRENT_FH, nfsv4.SECINFO_STYLE4_PARENT)}
		},
	)()
}

// Every call gets a reply that another codec understands, with a status that the RFC allows, which client.send checks. A repetition gets the
// same.
func TestRandomCallsGetStatusesOfTheRFC(t *testing.T) {
	tier.Slow(t)
	seed := tier.Seed(t, tier.Drawn(t))
	d := &dice{Rand: rand.New(rand.NewPCG(seed, 0))}
	server := newDirect()
	first := server.client(t)
	first.introduce()
	first.furnish()
	users := []*client{first, first.as(1001, 1), first.as(0, 2)}
	met := make(map[code]bool)
	for range 4000 {
		c := users[d.IntN(len(users))]
		ops := []op{root}
		for range 1 + d.IntN(5) {
			ops = append(ops, d.operation())
		}
		c.sequence++
		args := &nfsv4.Compound4args{Minorversion: 1, Argarray: append([]op{c.next()}, ops...)}
		res := c.compound(args)
		if met[res.Status] = true; res.Status == nfsv4.NFS4ERR_SERVERFAULT || res.Status == nfsv4.NFS4ERR_DELAY || res.Status == nfsv4.NFS4ERR_BADXDR {
			t.Errorf("%s after %d operations of %+v", nfsv4.Nfsstat4_name[res.Status], len(res.Resarray), ops)
		}
		if again := c.compound(args); again.Status != res.Status || len(again.Resarray) != len(res.Resarray) {
			t.Fatalf("%s after %d operations, repeated: %s after %d", nfsv4.Nfsstat4_name[res.Status], len(res.Resarray), nfsv4.Nfsstat4_name[again.Status], len(again.Resarray))
		}
		if last := res.Resarray[len(res.Resarray)-1]; res.Status == okay {
			switch last.(type) {
			case *nfsv4.NfsResop4_OP_OPEN, *nfsv4.NfsResop4_OP_LOCK, *nfsv4.NfsResop4_OP_LOCKU, *nfsv4.NfsResop4_OP_OPEN_DOWNGRADE:
				d.ids = append(d.ids[max(0, len(d.ids)-9):], stateOf(t, last))
			}
		}
	}
	if len(met) < 12 {
		t.Errorf("only %d statuses: %v", len(met), met)
	}
}
