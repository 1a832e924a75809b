package nfs4_test

import (
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

const toEnd = 1<<64 - 1

func TestLocksExcludeOtherOwners(t *testing.T) {
	server := serve(t, fresh(), "one")
	c, other := mount(t, server), dial(t, server, "127.0.0.2")
	other.introduce()
	c.furnish()
	c.do(okay, root, lookup("f"), setAttr(bypass, modeAttr(0o666)))
	file := []op{root, lookup("f")}
	open, theirs := c.state(root, opening("f", forBoth)), other.state(root, opening("f", forBoth))
	lock := c.state(append(file, locking(open, "o", nfsv4.WRITE_LT, 10, 10))...)

	test := other.do(nfsv4.NFS4ERR_DENIED, append(file, lockTest("o", nfsv4.READ_LT, 0, toEnd))...)[2].(*nfsv4.NfsResop4_OP_LOCKT)
	if d := test.Oplockt.(*nfsv4.Lockt4res_NFS4ERR_DENIED).Denied; d.Offset != 10 || d.Length != 10 || d.Locktype != nfsv4.WRITE_LT || string(d.Owner.Owner) != "o" {
		t.Errorf("LOCKT describes %+v", d)
	}
	denied := other.do(nfsv4.NFS4ERR_DENIED, append(file, locking(theirs, "o", nfsv4.WRITE_LT, 19, 1))...)[2].(*nfsv4.NfsResop4_OP_LOCK)
	if d := denied.Oplock.(*nfsv4.Lock4res_NFS4ERR_DENIED).Denied; d.Offset != 10 || d.Length != 10 || d.Locktype != nfsv4.WRITE_LT {
		t.Errorf("LOCK describes %+v", d)
	}
	other.do(okay, append(file, locking(theirs, "o", nfsv4.WRITE_LT, 20, toEnd))...)
	c.do(okay, append(file, lockTest("o", nfsv4.WRITE_LT, 10, 10))...) // one's own
	own := c.do(nfsv4.NFS4ERR_DENIED, append(file, lockTest("another", nfsv4.WRITE_LT, 10, 10))...)[2].(*nfsv4.NfsResop4_OP_LOCKT)
	for res, want := range map[*nfsv4.NfsResop4_OP_LOCKT]uint64{own: c.id, test: 0} {
		if got := res.Oplockt.(*nfsv4.Lockt4res_NFS4ERR_DENIED).Denied.Owner.Clientid; got != want {
			t.Errorf("LOCKT names client %#x, want %#x", got, want)
		}
	}

	lock = c.state(append(file, lockingMore(lock, nfsv4.READ_LT, 10, 5))...)
	other.do(okay, append(file, lockTest("o", nfsv4.READ_LT, 10, 5))...)
	other.do(nfsv4.NFS4ERR_DENIED, append(file, lockTest("o", nfsv4.READ_LT, 15, 1))...)
	lock = c.state(append(file, unlocking(lock, 15, 5))...)
	other.do(okay, append(file, lockTest("o", nfsv4.READ_LT, 15, 1))...)
	if lock.Seqid != 3 {
		t.Errorf("after three changes the stateid is %v", lock)
	}
	c.do(okay, append(file, closing(open))...) // releases what is left
	other.do(okay, append(file, lockTest("o", nfsv4.WRITE_LT, 0, 20))...)
}

func TestARemovedFileIsClosed(t *testing.T) {
	c := start(t)
	open := c.state(root, creating("f", guarded(modeAttr(0o644))), locking(current, "o", nfsv4.WRITE_LT, 0, 1))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, root, lookup("f"), closing(open)) // the stateid of the lock
	again := c.state(root, opening("f", forReading))
	fh := c.handle(root, lookup("f"))
	c.do(okay, root, remove("f"))
	c.do(okay, putFH(fh), closing(again))
}

func TestLocksAreRefusedWithTheRightStatus(t *testing.T) {
	c := start(t)
	c.furnish()
	file := []op{root, lookup("f")}
	reading, open := c.state(root, by("reader", opening("f", forReading))), c.state(root, opening("f", forBoth))
	first := c.state(append(file, locking(open, "o", nfsv4.READ_LT, 0, 1))...)
	lock := c.state(append(file, locking(open, "o", nfsv4.READ_LT, 1, 1))...)
	if first.Seqid != 1 || lock.Seqid != 2 || first.Other != lock.Other {
		t.Errorf("the owner has %v, then %v", first, lock)
	}
	for i := range lock.Other {
		damaged := lock
		damaged.Other[i] ^= 255
		c.do(nfsv4.NFS4ERR_BAD_STATEID, append(file, unlocking(damaged, 0, 1))...)
	}
	future := lock
	future.Seqid += 2
	unknown := rewritten{lockTest("o", nfsv4.READ_LT, 0, 1), 4, make([]byte, 40)}
	reclaim := locking(open, "o", nfsv4.READ_LT, 0, 1).(*nfsv4.NfsArgop4_OP_LOCK)
	reclaim.Oplock.Reclaim = true
	c.refuses([]refusal{
		{"LOCK of nothing", nfsv4.NFS4ERR_INVAL, append(file, locking(open, "o", nfsv4.READ_LT, 0, 0))},
		{"LOCK beyond the last offset", nfsv4.NFS4ERR_INVAL, append(file, locking(open, "o", nfsv4.READ_LT, 10, toEnd-5))},
		{"LOCK for writing of a file open for reading", nfsv4.NFS4ERR_OPENMODE, append(file, locking(reading, "r", nfsv4.WRITE_LT, 0, 1))},
		{"LOCK with a special stateid", nfsv4.NFS4ERR_BAD_STATEID, append(file, locking(anonymous, "o", nfsv4.READ_LT, 0, 1))},
		{"LOCK with a lock in place of an open", nfsv4.NFS4ERR_BAD_STATEID, append(file, locking(lock, "o", nfsv4.READ_LT, 0, 1))},
		{"LOCK with an open in place of a lock", nfsv4.NFS4ERR_BAD_STATEID, append(file, lockingMore(open, nfsv4.READ_LT, 0, 1))},
		{"LOCK with an old stateid", nfsv4.NFS4ERR_OLD_STATEID, append(file, lockingMore(first, nfsv4.READ_LT, 0, 1))},
		{"LOCK with a future stateid", nfsv4.NFS4ERR_BAD_STATEID, append(file, lockingMore(future, nfsv4.READ_LT, 0, 1))},
		{"LOCK of another file", nfsv4.NFS4ERR_BAD_STATEID, []op{root, lookup("d"), lockingMore(lock, nfsv4.READ_LT, 0, 1)}},
		{"LOCK to reclaim", nfsv4.NFS4ERR_NO_GRACE, append(file, reclaim)},
		{"LOCKT of nothing", nfsv4.NFS4ERR_INVAL, append(file, lockTest("o", nfsv4.READ_LT, 0, 0))},
		{"LOCKT of an unknown type", nfsv4.NFS4ERR_BADXDR, append(file, unknown)},
		{"LOCKT of a directory", nfsv4.NFS4ERR_ISDIR, []op{root, lockTest("o", nfsv4.READ_LT, 0, 1)}},
		{"LOCKT of a symbolic link", nfsv4.NFS4ERR_SYMLINK, []op{root, lookup("l"), lockTest("o", nfsv4.READ_LT, 0, 1)}},
		{"LOCKT of a pipe", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, lookup("p"), lockTest("o", nfsv4.READ_LT, 0, 1)}},
		{"LOCKU of nothing", nfsv4.NFS4ERR_INVAL, append(file, unlocking(lock, 0, 0))},
		{"LOCKU with an old stateid", nfsv4.NFS4ERR_OLD_STATEID, append(file, unlocking(first, 0, 1))},
		{"LOCKU with an open", nfsv4.NFS4ERR_BAD_STATEID, append(file, unlocking(open, 0, 1))},
		{"LOCKU with a special stateid", nfsv4.NFS4ERR_BAD_STATEID, append(file, unlocking(bypass, 0, 1))},
	})
	last := uint64(1<<64 - 1)
	lock = c.state(append(file, lockingMore(lock, nfsv4.WRITE_LT, last, toEnd))...) // the end of all files
	lock = c.state(append(file, lockingMore(lock, nfsv4.WRITE_LT, 1<<62, 1<<63))...)
	c.do(okay, append(file, read(lock, 0, 1), write(lock, 0, "x"), unlocking(lock, 0, toEnd))...)
}
