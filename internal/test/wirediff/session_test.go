package wirediff

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// session is a client of NFS version 4.2 with one slot. It shares no codec with bfsd's server.
type session struct {
	t        *testing.T
	rpc      *rpc.Client
	id       [16]byte
	sequence uint32
}

// operation is the number of an operation and its arguments, as XDR has them.
type operation []any

func (o operation) encode(e *xdr.Encoder) {
	for _, field := range o {
		switch x := field.(type) {
		case nfsv4.NfsOpnum4:
			e.Uint32(uint32(x))
		case int:
			e.Uint32(uint32(x))
		case uint32:
			e.Uint32(x)
		case uint64:
			e.Uint64(x)
		case string:
			e.String(x)
		case [16]byte:
			e.Fixed(x[:])
		case operation:
			x.encode(e)
		default:
			panic(fmt.Sprintf("an argument of type %T", x))
		}
	}
}

// replyMax bounds a reply and each of its parts, in bytes.
const replyMax = 1 << 18

func newSession(t *testing.T, conn net.Conn) *session {
	t.Helper()
	s := &session{t: t, rpc: rpc.NewClient(conn)}
	t.Cleanup(func() { s.rpc.Close() })
	d := s.must(s.compound(user{}, operation{nfsv4.OP_EXCHANGE_ID, uint64(1), "wirediff", 0, 0, 0}))
	channel := operation{0, replyMax, replyMax, 2048, 16, 1, 0} // RFC 8881 §18.36: 16 operations, one slot
	d = s.must(s.compound(user{}, operation{nfsv4.OP_CREATE_SESSION, d.Uint64(), d.Uint32(), 0, channel, channel, 0, 1, 0}))
	copy(s.id[:], d.Fixed(len(s.id)))
	s.must(s.call(user{}, operation{nfsv4.OP_RECLAIM_COMPLETE, 0}))
	return s
}

func (s *session) must(status string, d *xdr.Decoder) *xdr.Decoder {
	s.t.Helper()
	if status != "OK" {
		s.t.Fatalf("the server answers %s", status)
	}
	return d
}

// call returns the status, and the result of the last operation. The others must have no results.
func (s *session) call(by user, ops ...operation) (status string, result *xdr.Decoder) {
	s.sequence++
	return s.compound(by, slices.Insert(ops, 0, operation{nfsv4.OP_SEQUENCE, s.id, s.sequence, 0, 0, 0})...)
}

func (s *session) compound(by user, ops ...operation) (status string, result *xdr.Decoder) {
	cred := rpc.Credential{Flavor: rpc.AuthSys, Machine: "wirediff", UID: by.uid, GID: by.gid, GIDs: by.gids}
	reply, err := s.rpc.Call(s.t.Context(), rpc.Call{Prog: nfs3.Program, Vers: 4, Proc: 1, Cred: cred}, func(e *xdr.Encoder) {
		operation{"", 2, len(ops)}.encode(e) // tag and minor version
		for _, o := range ops {
			o.encode(e)
		}
	})
	if err != nil {
		s.t.Fatalf("operation %v: %v", ops[len(ops)-1][0], err)
	}
	d := xdr.NewDecoder(reply)
	code, _ := nfsv4.Nfsstat4(d.Uint32()), d.String(replyMax)
	for range d.Uint32() {
		if op, failed := nfsv4.NfsOpnum4(d.Uint32()), d.Uint32(); op == nfsv4.OP_SEQUENCE && failed == 0 {
			d.Fixed(len(s.id) + 5*4)
		}
	}
	if name, ok := xattrStatuses[code]; ok {
		return name, d
	}
	_, name, _ := strings.Cut(nfsv4.Nfsstat4_name[code], "_")
	return name, d
}

// lookUp returns the handle of a path.
func (s *session) lookUp(path string) string {
	ops := []operation{{nfsv4.OP_PUTROOTFH}}
	for name := range strings.SplitSeq(strings.Trim(path, "/"), "/") {
		ops = append(ops, operation{nfsv4.OP_LOOKUP, name})
	}
	return s.must(s.call(user{}, append(ops, operation{nfsv4.OP_GETFH})...)).String(replyMax)
}
