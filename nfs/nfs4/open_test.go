package nfs4_test

import (
	"slices"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

func TestOpenRefusesWithTheRightStatus(t *testing.T) {
	c := start(t)
	c.furnish()
	modeless := opening("f", 0)
	byHandle, creatingByHandle := opening("", forReading), creating("", unchecked(modeAttr(0o644)))
	byHandle.Opopen.Claim, creatingByHandle.Opopen.Claim = &nfsv4.OpenClaim4_CLAIM_FH{}, &nfsv4.OpenClaim4_CLAIM_FH{}
	delegated := opening("f", forReading)
	delegated.Opopen.Claim = &nfsv4.OpenClaim4_CLAIM_DELEGATE_PREV{FileDelegatePrev: "f"}
	c.refuses([]refusal{
		{"nothing", nfsv4.NFS4ERR_NOENT, []op{root, opening("none", forReading)}},
		{"a directory", nfsv4.NFS4ERR_ISDIR, []op{root, opening("d", forReading)}},
		{"a symbolic link", nfsv4.NFS4ERR_SYMLINK, []op{root, opening("l", forReading)}},
		{"a pipe", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, opening("p", forReading)}},
		{"a pipe to create it", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, creating("p", unchecked(modeAttr(0o644)))}},
		{"by handle, a pipe", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, lookup("p"), byHandle}},
		{"a name in a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), opening("x", forReading)}},
		{"without access", nfsv4.NFS4ERR_INVAL, []op{root, modeless}},
		{"with an unknown access", nfsv4.NFS4ERR_INVAL, []op{root, opening("f", forReading|4)}},
		{"with an unknown flag", nfsv4.NFS4ERR_INVAL, []op{root, opening("f", forReading|1<<18)}},
		{"with an unknown deny mode", nfsv4.NFS4ERR_INVAL, []op{root, denying(opening("f", forReading), 4)}},
		{"with a delegation that nobody has", nfsv4.NFS4ERR_RECLAIM_BAD, []op{root, delegated}},
		{"by handle, a directory", nfsv4.NFS4ERR_ISDIR, []op{root, byHandle}},
		{"by handle, to create", nfsv4.NFS4ERR_INVAL, []op{root, creatingByHandle}},
		{"guarded, what exists", nfsv4.NFS4ERR_EXIST, []op{root, creating("f", guarded(modeAttr(0o644)))}},
		{"exclusively, what exists", nfsv4.NFS4ERR_EXIST, []op{root, creating("f", exclusive(1))}},
		{"to create, a directory", nfsv4.NFS4ERR_ISDIR, []op{root, creating("d", unchecked(modeAttr(0o644)))}},
		{"to create, with a mode that none is", nfsv4.NFS4ERR_INVAL, []op{root, creating("new", unchecked(modeAttr(1<<20)))}},
	})
	c.do(okay, root, lookup("f"), byHandle)
	c.do(nfsv4.NFS4ERR_ISDIR, root, opening("p", forReading), getFH, access(1)) // as Linux, which then opens the pipe itself
	c.as(1001, 1).refuses([]refusal{
		{"another's file for writing", nfsv4.NFS4ERR_ACCESS, []op{root, opening("f", forWriting)}},
		{"another's file to truncate it", nfsv4.NFS4ERR_ACCESS, []op{root, creating("f", unchecked(sizeAttr(0)))}},
		{"in another's closed directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("closed"), opening("x", forReading)}},
		{"a new file in another's directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("d"), creating("new", unchecked(modeAttr(0o644)))}},
	})
	if got := c.contents("f"); got != "data" {
		t.Errorf("the file has %q, want what it had", got)
	}
	owner := c.as(1001, 2)
	owner.do(okay, root, creating("mine", guarded(modeAttr(0o552))), closing(current))
	truncates := creating("mine", unchecked(sizeAttr(0)))
	truncates.Opopen.ShareAccess = forReading
	owner.refuses([]refusal{{"one's own write-protected file to truncate it", nfsv4.NFS4ERR_ACCESS, []op{root, truncates}}})
}

func TestOpenCreatesAndTruncates(t *testing.T) {
	c := start(t)
	c.furnish()
	set := func(o op) []uint32 {
		res := c.do(okay, root, o, closing(current))[1].(*nfsv4.NfsResop4_OP_OPEN).Opopen.(*nfsv4.Open4res_NFS4_OK).Resok4
		if _, none := res.Delegation.(*nfsv4.OpenDelegation4_OPEN_DELEGATE_NONE); !none {
			t.Errorf("there is a delegation: %+v", res.Delegation)
		}
		return res.Attrset
	}
	if got := set(creating("new", unchecked(modeAttr(0o400)))); len(got) != 2 || got[1] != 1<<(nfsv4.FATTR4_MODE-32) {
		t.Errorf("a new file has attributes %x set, want its mode", got)
	}
	if got := c.attr(nfsv4.FATTR4_MODE, root, lookup("new")); got != 0o400 {
		t.Errorf("a new file has mode %o, want 400", got)
	}
	if got := set(creating("f", unchecked(modeAttr(0o400)))); len(got) != 0 || c.contents("f") != "data" {
		t.Errorf("an existing file has attributes %x set and contains %q", got, c.contents("f"))
	}
	if got := set(creating("f", unchecked(sizeAttr(0)))); len(got) != 1 || c.contents("f") != "" {
		t.Errorf("a truncated file has attributes %x set and contains %q", got, c.contents("f"))
	}
	set(creating("once", exclusive(7)))
	set(creating("once", exclusive(7)))
	c.do(nfsv4.NFS4ERR_EXIST, root, creating("once", exclusive(8)))

	// RFC 8881 §18.16.3: in a session that persists, a guarded creation happens once, and the old way is refused.
	args := c.sessionArgs(2, channel(4096))
	args.OpcreateSession.CsaFlags = nfsv4.CREATE_SESSION4_FLAG_PERSIST
	session := created(c.call(okay, args))
	if c.session, c.sequence = session.CsrSessionid, 0; session.CsrFlags != nfsv4.CREATE_SESSION4_FLAG_PERSIST {
		t.Errorf("a session that shall persist has flags %#x", session.CsrFlags)
	}
	c.do(nfsv4.NFS4ERR_INVAL, root, creating("another", exclusive(7)))
	c.do(okay, root, creating("another", guarded(modeAttr(0o644))))
}

func TestAnExclusiveCreationSetsAttributes(t *testing.T) {
	c := start(t)
	verified := func(verifier byte, set nfsv4.Fattr4) op {
		return creating("f", &nfsv4.Createhow4_EXCLUSIVE4_1{ChCreateboth: nfsv4.Creatverfattr{CvaVerf: [8]byte{verifier}, CvaAttrs: set}})
	}
	c.do(nfsv4.NFS4ERR_INVAL, root, verified(0, modeAttr(1<<20)))
	open := c.state(root, verified(0, modeAttr(0o400)))
	if again := c.state(root, verified(0, modeAttr(0o400))); again.Other != open.Other || again.Seqid != 2 {
		t.Errorf("the same creation returned %v, want the next of %v", again, open)
	}
	if got := c.attr(nfsv4.FATTR4_MODE, root, lookup("f")); got != 0o400 {
		t.Errorf("the file has mode %o, want 400", got)
	}
	c.do(nfsv4.NFS4ERR_EXIST, root, verified(1, modeAttr(0o400)))
	c.do(nfsv4.NFS4ERR_EXIST, root, verified(1, nfsv4.Fattr4{}))
	c.do(okay, root, creating("g", guarded(modeAttr(0o644))))
	other := verified(0, modeAttr(0o400)).(*nfsv4.NfsArgop4_OP_OPEN)
	other.Opopen.Claim = &nfsv4.OpenClaim4_CLAIM_NULL{File: "g"}
	c.do(nfsv4.NFS4ERR_EXIST, root, other)
}

func TestOpensOfOneOwnerAreOne(t *testing.T) {
	c := start(t)
	c.furnish()
	first := c.state(root, opening("f", forReading))
	second := c.state(root, opening("f", forBoth))
	if first.Seqid != 1 || second.Seqid != 2 || first.Other != second.Other {
		t.Errorf("first %v, then %v", first, second)
	}
	if other := c.state(root, by("another", opening("f", forReading))); other.Seqid != 1 || other.Other == first.Other {
		t.Errorf("another owner has %v, the first one %v", other, first)
	}
	file := []op{root, lookup("f")}
	future, unknown, elsewhere := second, second, c.state(root, creating("g", guarded(modeAttr(0o644))))
	future.Seqid++
	unknown.Other[11] += 100
	c.refuses([]refusal{
		{"READ with an old stateid", nfsv4.NFS4ERR_OLD_STATEID, append(file, read(first, 0, 1))},
		{"READ with a future stateid", nfsv4.NFS4ERR_BAD_STATEID, append(file, read(future, 0, 1))},
		{"READ with an unknown stateid", nfsv4.NFS4ERR_BAD_STATEID, append(file, read(unknown, 0, 1))},
		{"READ with the stateid of another file", nfsv4.NFS4ERR_BAD_STATEID, append(file, read(elsewhere, 0, 1))},
		{"READ with a special stateid that is none", nfsv4.NFS4ERR_BAD_STATEID, append(file, read(invalid, 0, 1))},
		{"WRITE with an old stateid", nfsv4.NFS4ERR_OLD_STATEID, append(file, write(first, 0, "x"))},
		{"CLOSE with an old stateid", nfsv4.NFS4ERR_OLD_STATEID, append(file, closing(first))},
		{"CLOSE with a special stateid", nfsv4.NFS4ERR_BAD_STATEID, append(file, closing(anonymous))},
		{"CLOSE of another file", nfsv4.NFS4ERR_BAD_STATEID, append(file, closing(elsewhere))},
		{"OPEN_DOWNGRADE with an old stateid", nfsv4.NFS4ERR_OLD_STATEID, append(file, downgrade(first, forReading, 0))},
		{"OPEN_DOWNGRADE with a special stateid", nfsv4.NFS4ERR_BAD_STATEID, append(file, downgrade(bypass, forReading, 0))},
		{"OPEN_DOWNGRADE to nothing", nfsv4.NFS4ERR_INVAL, append(file, downgrade(second, 0, 0))},
		{"OPEN_DOWNGRADE to what no open had", nfsv4.NFS4ERR_INVAL, append(file, downgrade(second, forWriting, 0))},
		{"OPEN_DOWNGRADE to deny more", nfsv4.NFS4ERR_INVAL, append(file, downgrade(second, forReading, forWriting))},
	})
	for i := range second.Other {
		damaged := second
		damaged.Other[i] ^= 255
		c.do(nfsv4.NFS4ERR_BAD_STATEID, append(file, read(damaged, 0, 1))...)
	}
	second.Seqid = 0 // the last one, whatever it is
	c.do(okay, append(file, write(second, 0, "x"))...)
	less := c.state(append(file, downgrade(second, forReading, 0))...)
	if less.Seqid != 3 {
		t.Errorf("OPEN_DOWNGRADE returned %v", less)
	}
	c.do(nfsv4.NFS4ERR_OPENMODE, append(file, write(less, 0, "x"))...)
	c.do(nfsv4.NFS4ERR_OPENMODE, append(file, setAttr(less, sizeAttr(0)))...)
	c.do(nfsv4.NFS4ERR_OPENMODE, append(file, setAttr(less, sizeAttr(1)))...)
	opening := attrs{numbers: []int{nfsv4.FATTR4_SIZE, nfsv4.FATTR4_TIME_MODIFY_SET}}
	opening.values.Uint64(0)
	opening.values.Uint32(uint32(nfsv4.SET_TO_SERVER_TIME4))
	c.do(okay, append(file, setAttr(less, opening.encode()))...)                           // as Linux for open(2) with O_RDONLY|O_TRUNC
	c.do(okay, append(file, setAttr(less, sizeAttr(0)), &nfsv4.NfsArgop4_OP_GETATTR{})...) // and its other form
	c.do(okay, append(file, setAttr(anonymous, modeAttr(0o552)))...)
	c.do(nfsv4.NFS4ERR_ACCESS, append(file, setAttr(less, opening.encode()))...) // its own owner may not write it
	if closed := c.state(append(file, closing(less))...); closed != invalid {
		t.Errorf("CLOSE returned %v", closed)
	}
	c.do(nfsv4.NFS4ERR_BAD_STATEID, append(file, closing(less))...)
	c.do(nfsv4.NFS4ERR_BAD_STATEID, append(file, read(less, 0, 1))...)
}

// RFC 8881 §16.2.3.1.2.
func TestTheCurrentStateidBelongsToTheCurrentHandle(t *testing.T) {
	c := start(t)
	c.furnish()
	c.do(okay, root, opening("f", forBoth), write(current, 0, "DATA"), save, root, back, read(current, 0, 4), closing(current))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, root, opening("f", forBoth), save, root, lookup("f"), closing(current))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, root, opening("f", forBoth), closing(current), closing(current))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, root, opening("f", forBoth), closing(current), read(current, 0, 1))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, root, lookup("f"), read(current, 0, 1)) // there is none
	c.do(nfsv4.NFS4ERR_BAD_STATEID, root, lookup("f"), setAttr(current, sizeAttr(0)))
	c.do(okay, root, opening("f", forBoth), locking(current, "o", nfsv4.WRITE_LT, 0, 4), write(current, 0, "data"), unlocking(current, 0, 4))
	c.do(okay, root, opening("f", forBoth), downgrade(current, forBoth, 0), closing(current))
}

func TestStateidsAreTestedAndFreed(t *testing.T) {
	c := start(t)
	c.furnish()
	open := c.state(root, opening("f", forBoth))
	lock := c.state(root, lookup("f"), locking(open, "o", nfsv4.WRITE_LT, 0, 4))
	future := open
	future.Seqid++
	bad := nfsv4.NFS4ERR_BAD_STATEID
	if got := c.tested(open, lock, future, anonymous, current, bypass, invalid); !slices.Equal(got, []code{okay, okay, bad, bad, bad, bad, bad}) {
		t.Errorf("TEST_STATEID returned %v", got)
	}
	c.do(nfsv4.NFS4ERR_LOCKS_HELD, free(open))
	c.do(nfsv4.NFS4ERR_LOCKS_HELD, free(lock))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, free(anonymous))
	lock = c.state(root, lookup("f"), unlocking(lock, 1, 1))
	lock = c.state(root, lookup("f"), unlocking(lock, 2, 2))
	c.do(nfsv4.NFS4ERR_LOCKS_HELD, free(lock))
	lock = c.state(root, lookup("f"), unlocking(lock, 0, 1))
	c.do(okay, free(lock))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, free(lock))
	lock = c.state(root, lookup("f"), locking(open, "o", nfsv4.WRITE_LT, 0, 4))
	c.do(okay, root, lookup("f"), closing(open))
	for _, o := range []op{free(lock), unlocking(lock, 0, 4), lockingMore(lock, nfsv4.READ_LT, 0, 4), read(lock, 0, 4)} {
		c.do(nfsv4.NFS4ERR_BAD_STATEID, root, lookup("f"), o) // it ends with its open
	}
}

// An OPEN reads the rights that the ACCESS behind it reports, but only while they hold.
func TestAccessBehindAnOpenReportsThePresentRights(t *testing.T) {
	const reads, modifies, looksUp = nfsv4.ACCESS4_READ, nfsv4.ACCESS4_MODIFY, nfsv4.ACCESS4_LOOKUP
	protect := setAttr(anonymous, modeAttr(0o444))
	for name, tc := range map[string]struct {
		between []op
		want    uint32
	}{
		"at once":           {nil, reads | modifies},
		"after a change":    {[]op{protect}, reads},
		"of a saved handle": {[]op{&nfsv4.NfsArgop4_OP_SAVEFH{}, protect, &nfsv4.NfsArgop4_OP_RESTOREFH{}}, reads},
		"of another object": {[]op{root, lookup("d")}, reads | modifies | looksUp},
	} {
		c := start(t)
		c.furnish()
		res := c.do(okay, slices.Concat([]op{root, opening("f", forReading)}, tc.between, []op{access(reads | modifies | looksUp)})...)
		got := res[len(res)-1].(*nfsv4.NfsResop4_OP_ACCESS).Opaccess.(*nfsv4.Access4res_NFS4_OK).Resok4.Access
		if got != tc.want {
			t.Errorf("%s: ACCESS grants %#x, want %#x", name, got, tc.want)
		}
	}
}
