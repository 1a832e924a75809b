package nfs4_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"bfsd/nfs/nfs4"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// FuzzCompound sends arbitrary operations, after a valid SEQUENCE or without. The server answers soon, and with a reply that another codec
// understands.
func FuzzCompound(f *testing.F) {
	add := func(ops ...op) {
		call := encode(f, ops...)
		f.Add(uint8(len(ops)), true, call[12:])
		f.Add(uint8(len(ops)), false, call[12:])
	}
	id := nfsv4.Stateid4{Seqid: 1, Other: [12]byte{2, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 2}}
	add(root, creating("f", guarded(modeAttr(0o644))), write(current, 0, "data"), locking(current, "o", nfsv4.WRITEW_LT, 0, 1), unlocking(current, 0, 1))
	add(root, opening("f", forBoth), downgrade(current, forReading, 0), closing(current), read(bypass, 0, 100), &nfsv4.NfsArgop4_OP_COMMIT{})
	add(root, mkdir("d"), save, back, up, listing(0, 4096, []uint32{^uint32(0), ^uint32(1<<16 | 1<<22), 7}), getAttr(nfsv4.FATTR4_SIZE), secInfo("d"))
	add(root, symlink("l", "target"), &nfsv4.NfsArgop4_OP_READLINK{}, root, save, rename("l", "m"), link("n"), remove("m"), access(63), putFH(make([]byte, 24)))
	add(root, lookup("f"), lockingMore(id, nfsv4.READ_LT, 0, 1), lockTest("o", nfsv4.READ_LT, 0, 1), setAttr(id, sizeAttr(5)), getFH)
	add(&nfsv4.NfsArgop4_OP_TEST_STATEID{OptestStateid: nfsv4.TestStateid4args{TsStateids: []nfsv4.Stateid4{id, bypass}}}, &nfsv4.NfsArgop4_OP_FREE_STATEID{})
	add(root, &nfsv4.NfsArgop4_OP_GET_DIR_DELEGATION{}, &nfsv4.NfsArgop4_OP_VERIFY{}, &nfsv4.NfsArgop4_OP_NVERIFY{}, &nfsv4.NfsArgop4_OP_SECINFO_NO_NAME{})
	c := newDirect().client(f)
	add(c.exchangeArgs(0))
	add(c.sessionArgs(1, channel(4096)))
	add(&nfsv4.NfsArgop4_OP_DESTROY_SESSION{})
	add(&nfsv4.NfsArgop4_OP_BIND_CONN_TO_SESSION{})
	add(&nfsv4.NfsArgop4_OP_BACKCHANNEL_CTL{}, &nfsv4.NfsArgop4_OP_RECLAIM_COMPLETE{}, &nfsv4.NfsArgop4_OP_DESTROY_CLIENTID{})
	calls := newScene(f).calls()
	for _, name := range opsWith("") {
		add(calls[name]...)
	}
	f.Fuzz(func(t *testing.T, count uint8, inSession bool, ops []byte) {
		c := newDirect().client(t)
		c.introduce()
		c.furnish()
		var call xdr.Encoder
		call.String("tag")
		call.Uint32(1)
		if inSession {
			c.sequence++
			call.Uint32(uint32(count) + 1)
			call.Fixed(encode(t, c.next())[12:])
		} else {
			call.Uint32(uint32(count))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond) // ends the wait for a lock
		defer cancel()
		reply, err := c.conn.Call(ctx, rpc.Call{Prog: 100003, Vers: 4, Proc: 1, Cred: c.cred}, func(e *xdr.Encoder) {
			e.Fixed(append(call.Bytes(), ops...))
		})
		if err != nil {
			return
		}
		var res nfsv4.Compound4res
		r := bytes.NewReader(reply)
		if _, err := res.ReadFrom(r); err != nil && !strings.Contains(err.Error(), "UTF-8") || err == nil && r.Len() > 0 {
			t.Errorf("reply of %d bytes, of which %d are left: %v", len(reply), r.Len(), err)
		} else if err == nil {
			checkStatus(t, &res)
		}
		if len(reply) > 2<<20 {
			t.Errorf("reply of %d bytes", len(reply))
		}
	})
}

// FuzzCall sends arbitrary bytes, also in place of the tag and the count, to Prepare and then to the server, as package nfs does.
func FuzzCall(f *testing.F) {
	s := newScene(f)
	calls := s.calls()
	for _, name := range opsWith("") {
		f.Add(encode(f, append([]op{s.c.next()}, calls[name]...)...))
	}
	f.Fuzz(func(t *testing.T, args []byte) {
		call := rpc.Call{Prog: 100003, Vers: 4, Proc: 1, Args: args}
		intent := nfs4.Prepare(&call)
		if intent.Reply < 0 || intent.Reply > 2<<20 {
			t.Errorf("the server would reserve %d bytes", intent.Reply)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond) // ends the wait for a lock
		defer cancel()
		if reply, _ := newDirect().Call(ctx, call, func(e *xdr.Encoder) { e.Fixed(args) }); len(reply) > 2<<20 {
			t.Errorf("reply of %d bytes", len(reply))
		}
	})
}
