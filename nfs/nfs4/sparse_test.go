package nfs4_test

import (
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

func seeking(id nfsv4.Stateid4, offset uint64, what nfsv4.DataContent4) op {
	return &nfsv4.NfsArgop4_OP_SEEK{Opseek: nfsv4.Seek4args{SaStateid: id, SaOffset: offset, SaWhat: what}}
}

func allocating(id nfsv4.Stateid4, offset, length uint64) op {
	return &nfsv4.NfsArgop4_OP_ALLOCATE{Opallocate: nfsv4.Allocate4args{AaStateid: id, AaOffset: offset, AaLength: length}}
}

func deallocating(id nfsv4.Stateid4, offset, length uint64) op {
	return &nfsv4.NfsArgop4_OP_DEALLOCATE{Opdeallocate: nfsv4.Deallocate4args{DaStateid: id, DaOffset: offset, DaLength: length}}
}

func TestHolesAreMadeAndFound(t *testing.T) {
	const data, hole, far = nfsv4.NFS4_CONTENT_DATA, nfsv4.NFS4_CONTENT_HOLE, 1 << 20
	c, file := start42(t)
	finds := func(what nfsv4.DataContent4, from, want uint64, eof bool) {
		t.Helper()
		got := c.do(okay, file, seeking(anonymous, from, what))[1].(*nfsv4.NfsResop4_OP_SEEK).Opseek.(*nfsv4.Seek4res_NFS4_OK).Resok4
		if got.SrOffset != want || got.SrEof != eof {
			t.Errorf("SEEK finds %+v, want %d, %v", got, want, eof)
		}
	}
	c.do(okay, file, write(anonymous, far, "end"))
	finds(data, 1, 1, false)
	finds(hole, 0, 4096, false)
	finds(hole, far, far+3, true)
	c.do(okay, file, deallocating(anonymous, 0, 4096))
	finds(data, 0, far, false)
	c.do(nfsv4.NFS4ERR_NXIO, file, seeking(anonymous, far+3, data))
	c.do(nfsv4.NFS4ERR_UNION_NOTSUPP, file, seeking(anonymous, 0, 2))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, file, seeking(invalid, 0, data))
	c.do(nfsv4.NFS4ERR_ISDIR, root, seeking(anonymous, 0, data))
	if size := c.attr(nfsv4.FATTR4_SIZE, file, allocating(anonymous, far, far)); size != 2*far {
		t.Errorf("after ALLOCATE the file has %d bytes", size)
	}
}

func TestChangesOfRangesFollowTheRulesOfWrite(t *testing.T) {
	for name, change := range map[string]func(id nfsv4.Stateid4, offset, length uint64) op{
		"ALLOCATE": allocating, "DEALLOCATE": deallocating,
		"COPY": func(id nfsv4.Stateid4, offset, length uint64) op { return copying(anonymous, id, 0, offset, length) },
	} {
		t.Run(name, func(t *testing.T) {
			c, source := start42(t)
			try := func(c *client, want code, name string, id nfsv4.Stateid4) {
				t.Helper()
				c.doRaw(want, source, save, root, lookup(name), change(id, 0, 4))
			}
			lock := c.state(root, creating("g", guarded(modeAttr(0o644))), locking(current, "o", nfsv4.WRITE_LT, 0, toEnd))
			try(c, okay, "g", lock)
			try(c, nfsv4.NFS4ERR_OPENMODE, "g", c.state(root, by("reader", opening("g", forReading))))
			try(c, nfsv4.NFS4ERR_BAD_STATEID, "g", invalid)
			try(c.as(1001, 1), nfsv4.NFS4ERR_ACCESS, "g", anonymous)
			for _, other := range []string{"d", "l", "p"} {
				try(c, nfsv4.NFS4ERR_WRONG_TYPE, other, anonymous)
			}
			c.conn.(direct).releaseLocks(t)
			try(c, nfsv4.NFS4ERR_EXPIRED, "g", lock)
		})
	}
}
