package nfs4_test

import (
	"strings"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

func TestDataAreReadAndWritten(t *testing.T) {
	c := start(t)
	c.furnish()
	file := []op{root, lookup("f")}
	get := func(offset uint64, count uint32) (string, bool) {
		res := c.do(okay, append(file, read(anonymous, offset, count))...)[2].(*nfsv4.NfsResop4_OP_READ).Opread.(*nfsv4.Read4res_NFS4_OK).Resok4
		return string(res.Data), res.Eof
	}
	for _, tc := range []struct {
		offset uint64
		count  uint32
		want   string
		eof    bool
	}{{0, 3, "dat", false}, {0, 4, "data", true}, {2, 100, "ta", true}, {4, 1, "", true}, {1 << 63, 1, "", true}, {1, 0, "", false}} {
		if got, eof := get(tc.offset, tc.count); got != tc.want || eof != tc.eof {
			t.Errorf("READ of %d bytes at %d = %q, %v, want %q, %v", tc.count, tc.offset, got, eof, tc.want, tc.eof)
		}
	}
	res := c.do(okay, append(file, write(anonymous, 2, "gger"))...)[2].(*nfsv4.NfsResop4_OP_WRITE).Opwrite.(*nfsv4.Write4res_NFS4_OK).Resok4
	if res.Count != 4 || res.Committed != nfsv4.FILE_SYNC4 {
		t.Errorf("WRITE returned %+v", res)
	}
	committed := c.do(okay, append(file, &nfsv4.NfsArgop4_OP_COMMIT{})...)[2].(*nfsv4.NfsResop4_OP_COMMIT).Opcommit.(*nfsv4.Commit4res_NFS4_OK).Resok4
	if committed.Writeverf != res.Writeverf {
		t.Error("WRITE and COMMIT return different verifiers")
	}
	if got := c.contents("f"); got != "dagger" {
		t.Errorf("the file has %q", got)
	}
}

func TestOnlyFilesHaveData(t *testing.T) {
	c := start(t)
	c.furnish()
	for name, o := range map[string]op{"READ": read(anonymous, 0, 1), "WRITE": write(anonymous, 0, "x"), "COMMIT": &nfsv4.NfsArgop4_OP_COMMIT{}} {
		c.refuses([]refusal{
			{name + " a directory", nfsv4.NFS4ERR_ISDIR, []op{root, o}},
			{name + " a symbolic link", nfsv4.NFS4ERR_SYMLINK, []op{root, lookup("l"), o}},
			{name + " a pipe", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, lookup("p"), o}},
		})
	}
	c.refuses([]refusal{
		{"WRITE beyond the largest file", nfsv4.NFS4ERR_FBIG, []op{root, lookup("f"), write(anonymous, 1<<63, "x")}},
		{"WRITE at the offset of an append", nfsv4.NFS4ERR_FBIG, []op{root, lookup("f"), write(anonymous, 1<<64-1, "x")}},
	})
	c.do(okay, root, lookup("f"), setAttr(anonymous, modeAttr(0o600)))
	c.as(1001, 1).refuses([]refusal{
		{"READ another's file", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("f"), read(anonymous, 0, 1)}},
		{"WRITE another's file", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("f"), write(anonymous, 0, "x")}},
	})
}

// A client that reads too much in one call gets as much as it can receive.
func TestRepliesStayWithinWhatTheClientCanReceive(t *testing.T) {
	c := start(t)
	c.do(okay, root, creating("f", guarded(modeAttr(0o644))), write(current, 0, strings.Repeat("d", 1<<19)))
	c.session, c.sequence = created(c.call(okay, c.sessionArgs(2, channel(1<<18)))).CsrSessionid, 0
	file := []op{root, lookup("f")}
	res := c.do(okay, append(file, read(anonymous, 0, 1<<19), getAttr(nfsv4.FATTR4_SIZE))[:3]...)
	if got := res[2].(*nfsv4.NfsResop4_OP_READ).Opread.(*nfsv4.Read4res_NFS4_OK).Resok4; len(got.Data) < 1<<18-200 || len(got.Data) >= 1<<18 || got.Eof {
		t.Errorf("READ returned %d bytes, eof %v", len(got.Data), got.Eof)
	}
	c.refuses([]refusal{
		{"another READ", nfsv4.NFS4ERR_REP_TOO_BIG, append(file, read(anonymous, 0, 1<<19), read(anonymous, 0, 1))},
		{"GETATTR", nfsv4.NFS4ERR_REP_TOO_BIG, append(file, read(anonymous, 0, 1<<19), getAttr(nfsv4.FATTR4_SIZE))},
		{"a change", nfsv4.NFS4ERR_REP_TOO_BIG, append(file, read(anonymous, 0, 1<<19), setAttr(anonymous, sizeAttr(0)))},
	})
	if size := c.attr(nfsv4.FATTR4_SIZE, file...); size != 1<<19 {
		t.Errorf("the file has %d bytes: a refused call has truncated it", size)
	}
}
