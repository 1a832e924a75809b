package nfs4_test

import (
	"bytes"
	"io"
	"testing"

	"bfsd/nfs/xdr"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// Short forms of the operations.

func lookup(name string) op {
	return &nfsv4.NfsArgop4_OP_LOOKUP{Oplookup: nfsv4.Lookup4args{Objname: name}}
}

func putFH(fh []byte) op {
	return &nfsv4.NfsArgop4_OP_PUTFH{Opputfh: nfsv4.Putfh4args{Object: fh}}
}

func remove(name string) op {
	return &nfsv4.NfsArgop4_OP_REMOVE{Opremove: nfsv4.Remove4args{Target: name}}
}

func rename(from, to string) op {
	return &nfsv4.NfsArgop4_OP_RENAME{Oprename: nfsv4.Rename4args{Oldname: from, Newname: to}}
}

func link(name string) op {
	return &nfsv4.NfsArgop4_OP_LINK{Oplink: nfsv4.Link4args{Newname: name}}
}

func secInfo(name string) op {
	return &nfsv4.NfsArgop4_OP_SECINFO{Opsecinfo: nfsv4.Secinfo4args{Name: name}}
}

func access(bits uint32) op {
	return &nfsv4.NfsArgop4_OP_ACCESS{Opaccess: nfsv4.Access4args{Access: bits}}
}

// attrs is a set of attributes with values.
type attrs struct {
	numbers []int
	values  xdr.Encoder
}

func (a *attrs) encode() nfsv4.Fattr4 {
	return nfsv4.Fattr4{Attrmask: mask(a.numbers...), AttrVals: a.values.Bytes()}
}

func modeAttr(mode uint32) nfsv4.Fattr4 {
	a := attrs{numbers: []int{nfsv4.FATTR4_MODE}}
	a.values.Uint32(mode)
	return a.encode()
}

func sizeAttr(size uint64) nfsv4.Fattr4 {
	a := attrs{numbers: []int{nfsv4.FATTR4_SIZE}}
	a.values.Uint64(size)
	return a.encode()
}

func create(name string, kind nfsv4.Createtype4, set nfsv4.Fattr4) op {
	return &nfsv4.NfsArgop4_OP_CREATE{Opcreate: nfsv4.Create4args{Objname: name, Objtype: kind, Createattrs: set}}
}

func mkdir(name string) op {
	return create(name, &nfsv4.Createtype4_default{Type: nfsv4.NF4DIR}, modeAttr(0o755))
}

func symlink(name, target string) op {
	return create(name, &nfsv4.Createtype4_NF4LNK{Linkdata: []byte(target)}, nfsv4.Fattr4{})
}

func setAttr(id nfsv4.Stateid4, set nfsv4.Fattr4) op {
	return &nfsv4.NfsArgop4_OP_SETATTR{Opsetattr: nfsv4.Setattr4args{Stateid: id, ObjAttributes: set}}
}

func read(id nfsv4.Stateid4, offset uint64, count uint32) op {
	return &nfsv4.NfsArgop4_OP_READ{Opread: nfsv4.Read4args{Stateid: id, Offset: offset, Count: count}}
}

func write(id nfsv4.Stateid4, offset uint64, data string) op {
	return &nfsv4.NfsArgop4_OP_WRITE{Opwrite: nfsv4.Write4args{Stateid: id, Offset: offset, Data: []byte(data)}}
}

// Special stateids (RFC 8881 §8.2.3).
var (
	anonymous = nfsv4.Stateid4{}
	current   = nfsv4.Stateid4{Seqid: 1}
	bypass    = nfsv4.Stateid4{Seqid: 1<<32 - 1, Other: [12]byte{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}}
	invalid   = nfsv4.Stateid4{Seqid: 1<<32 - 1}
)

const (
	forReading = 1
	forWriting = 2
	forBoth    = 3
)

// opening is an OPEN to which tests add what they need.
func opening(name string, access uint32) *nfsv4.NfsArgop4_OP_OPEN {
	return &nfsv4.NfsArgop4_OP_OPEN{Opopen: nfsv4.Open4args{
		ShareAccess: access, Owner: nfsv4.StateOwner4{Owner: []byte("owner")},
		Openhow: &nfsv4.Openflag4_default{Opentype: nfsv4.OPEN4_NOCREATE}, Claim: &nfsv4.OpenClaim4_CLAIM_NULL{File: name},
	}}
}

func claiming(claim nfsv4.OpenClaim4) op {
	o := opening("", forReading)
	o.Opopen.Claim = claim
	return o
}

func denying(o *nfsv4.NfsArgop4_OP_OPEN, deny uint32) *nfsv4.NfsArgop4_OP_OPEN {
	o.Opopen.ShareDeny = deny
	return o
}

func by(owner string, o *nfsv4.NfsArgop4_OP_OPEN) *nfsv4.NfsArgop4_OP_OPEN {
	o.Opopen.Owner.Owner = []byte(owner)
	return o
}

func creating(name string, how nfsv4.Createhow4) *nfsv4.NfsArgop4_OP_OPEN {
	o := opening(name, forBoth)
	o.Opopen.Openhow = &nfsv4.Openflag4_OPEN4_CREATE{How: how}
	return o
}

func unchecked(set nfsv4.Fattr4) nfsv4.Createhow4 {
	return &nfsv4.Createhow4_UNCHECKED4{Createattrs: set}
}

func guarded(set nfsv4.Fattr4) nfsv4.Createhow4 {
	return &nfsv4.Createhow4_GUARDED4{Createattrs: set}
}

func exclusive(verifier byte) nfsv4.Createhow4 {
	return &nfsv4.Createhow4_EXCLUSIVE4{Createverf: [8]byte{verifier}}
}

func closing(id nfsv4.Stateid4) op {
	return &nfsv4.NfsArgop4_OP_CLOSE{Opclose: nfsv4.Close4args{OpenStateid: id}}
}

func downgrade(id nfsv4.Stateid4, access, deny uint32) op {
	return &nfsv4.NfsArgop4_OP_OPEN_DOWNGRADE{OpopenDowngrade: nfsv4.OpenDowngrade4args{OpenStateid: id, ShareAccess: access, ShareDeny: deny}}
}

// locking is the first LOCK of an owner.
func locking(open nfsv4.Stateid4, owner string, kind nfsv4.NfsLockType4, offset, length uint64) op {
	return &nfsv4.NfsArgop4_OP_LOCK{Oplock: nfsv4.Lock4args{Locktype: kind, Offset: offset, Length: length, Locker: &nfsv4.Locker4_TRUE{
		OpenOwner: nfsv4.OpenToLockOwner4{OpenStateid: open, LockOwner: nfsv4.StateOwner4{Owner: []byte(owner)}},
	}}}
}

// lockingMore is a further one.
func lockingMore(id nfsv4.Stateid4, kind nfsv4.NfsLockType4, offset, length uint64) op {
	return &nfsv4.NfsArgop4_OP_LOCK{Oplock: nfsv4.Lock4args{Locktype: kind, Offset: offset, Length: length, Locker: &nfsv4.Locker4_FALSE{
		LockOwner: nfsv4.ExistLockOwner4{LockStateid: id},
	}}}
}

func lockTest(owner string, kind nfsv4.NfsLockType4, offset, length uint64) op {
	return &nfsv4.NfsArgop4_OP_LOCKT{Oplockt: nfsv4.Lockt4args{
		Locktype: kind, Offset: offset, Length: length, Owner: nfsv4.StateOwner4{Owner: []byte(owner)},
	}}
}

func unlocking(id nfsv4.Stateid4, offset, length uint64) op {
	return &nfsv4.NfsArgop4_OP_LOCKU{Oplocku: nfsv4.Locku4args{Locktype: nfsv4.WRITE_LT, LockStateid: id, Offset: offset, Length: length}}
}

func free(id nfsv4.Stateid4) op {
	return &nfsv4.NfsArgop4_OP_FREE_STATEID{OpfreeStateid: nfsv4.FreeStateid4args{FsaStateid: id}}
}

// tested returns what TEST_STATEID says of stateids.
func (c *client) tested(ids ...nfsv4.Stateid4) []code {
	c.t.Helper()
	res := c.do(okay, &nfsv4.NfsArgop4_OP_TEST_STATEID{OptestStateid: nfsv4.TestStateid4args{TsStateids: ids}})
	return res[0].(*nfsv4.NfsResop4_OP_TEST_STATEID).OptestStateid.(*nfsv4.TestStateid4res_NFS4_OK).TsrResok4.TsrStatusCodes
}

// stateOf returns the stateid in a result.
func stateOf(t testing.TB, r result) nfsv4.Stateid4 {
	t.Helper()
	switch r := r.(type) {
	case *nfsv4.NfsResop4_OP_OPEN:
		return r.Opopen.(*nfsv4.Open4res_NFS4_OK).Resok4.Stateid
	case *nfsv4.NfsResop4_OP_LOCK:
		return r.Oplock.(*nfsv4.Lock4res_NFS4_OK).Resok4.LockStateid
	case *nfsv4.NfsResop4_OP_LOCKU:
		return r.Oplocku.(*nfsv4.Locku4res_NFS4_OK).LockStateid
	case *nfsv4.NfsResop4_OP_CLOSE:
		return r.Opclose.(*nfsv4.Close4res_NFS4_OK).OpenStateid
	case *nfsv4.NfsResop4_OP_OPEN_DOWNGRADE:
		return r.OpopenDowngrade.(*nfsv4.OpenDowngrade4res_NFS4_OK).Resok4.OpenStateid
	}
	t.Fatalf("%T has no stateid", r)
	return invalid
}

// state makes operations, and returns the stateid in the last result.
func (c *client) state(ops ...op) nfsv4.Stateid4 {
	c.t.Helper()
	res := c.do(okay, ops...)
	return stateOf(c.t, res[len(res)-1])
}

// handle returns the handle of the object that operations lead to.
func (c *client) handle(to ...op) []byte {
	c.t.Helper()
	res := c.do(okay, append(to, getFH)...)
	return res[len(res)-1].(*nfsv4.NfsResop4_OP_GETFH).Opgetfh.(*nfsv4.Getfh4res_NFS4_OK).Resok4.Object
}

// contents reads a small file.
func (c *client) contents(name string) string {
	c.t.Helper()
	return string(dataOf(c.do(okay, root, lookup(name), read(bypass, 0, 1000))[2]))
}

func dataOf(r result) []byte {
	return r.(*nfsv4.NfsResop4_OP_READ).Opread.(*nfsv4.Read4res_NFS4_OK).Resok4.Data
}

// refusal is a row of a table: operations of which the last one fails.
type refusal struct {
	name string
	want code
	ops  []op
}

func (c *client) refuses(table []refusal) {
	c.t.Helper()
	t, parent := c.t.(*testing.T), c.t
	defer func() { c.t = parent }()
	for _, row := range table {
		t.Run(row.name, func(t *testing.T) {
			c.t = t
			if got := c.do(row.want, row.ops...); len(got) != len(row.ops) {
				t.Errorf("%d operations were answered, want %d", len(got), len(row.ops))
			}
		})
	}
}

// furnish makes an object of each kind: a file "f" with four bytes, a directory "d" with an entry "x", a symbolic link "l", a pipe "p", and
// a directory "closed" that others may not use.
func (c *client) furnish() {
	c.t.Helper()
	c.do(okay, root, creating("f", guarded(modeAttr(0o644))), write(current, 0, "data"), closing(current))
	c.do(okay, root, mkdir("d"), mkdir("x"))
	c.do(okay, root, symlink("l", "f"))
	c.do(okay, root, create("p", &nfsv4.Createtype4_default{Type: nfsv4.NF4FIFO}, modeAttr(0o644)))
	c.do(okay, root, create("closed", &nfsv4.Createtype4_default{Type: nfsv4.NF4DIR}, modeAttr(0o700)))
}

// rewritten is an operation of whose encoding only a part is sent, with something else after it.
type rewritten struct {
	op
	keep int // bytes; if negative, all but so many
	then []byte
}

func (r rewritten) WriteTo(w io.Writer) (int64, error) {
	var b bytes.Buffer
	if _, err := r.op.WriteTo(&b); err != nil {
		return 0, err
	}
	if r.keep < 0 {
		r.keep += b.Len()
	}
	n, err := w.Write(append(b.Bytes()[:r.keep:r.keep], r.then...))
	return int64(n), err
}
