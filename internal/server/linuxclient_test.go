package server_test

import (
	"testing"

	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/nfs4"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// linuxClient sends some COMPOUNDs of NFS 4.2 with the operations and attributes that Linux uses.
// Any error ends the test.
type linuxClient struct {
	t        *testing.T
	rpc      *rpc.Client
	session  []byte
	sequence uint32
}

// items are XDR items: an int is a word, a string has a length, and bytes have none.
type items []any

func (all items) encode(e *xdr.Encoder) {
	for _, item := range all {
		switch v := item.(type) {
		case int:
			e.Uint32(uint32(v))
		case string:
			e.String(v)
		case []byte:
			e.Fixed(v)
		case items:
			v.encode(e)
		}
	}
}

// The operations' numbers (RFC 8881 §16.2.1).
const (
	opAccess, opClose, opGetAttr, opGetFH, opOpen, opPutFH, opWrite = 3, 4, 9, 10, 18, 22, 38

	opExchangeID, opCreateSession, opSequence, opReclaimComplete = 42, 43, 53, 58
)

var (
	allAttrs     = items{opGetAttr, 2, 0x0010011a, 0x00b0a23a}
	changedAttrs = items{opGetAttr, 2, 0x00000018, 0x00302000}
	fileAccess   = items{opAccess, 0x1ed}
	openOwner    = items{0, 0, "open id:0123456789abcdef"}
)

func mountAsLinux(t *testing.T, w *world.World, g *world.Gateway) *linuxClient {
	c := &linuxClient{t: t, rpc: rpc.NewClient(must(w.Dial(t.Context(), g.NFS))(t))}
	t.Cleanup(func() { c.rpc.Close() })
	idAndSequence := c.compound(items{opExchangeID, 1, 1, "Linux NFSv4.2 desk", 0, 0, 0}).Fixed(12)
	channel := items{0, 1 << 20, 1 << 20, 7584, 8, 64, 0}
	c.session = c.compound(items{opCreateSession, idAndSequence, 0, channel, channel, 1 << 30, 1, 0}).Fixed(16)
	c.compound(c.next(false), items{opReclaimComplete, 0})
	return c
}

// compound returns the reply from the first operation's status on, exclusive.
func (c *linuxClient) compound(ops ...any) *xdr.Decoder {
	cred := rpc.Credential{Flavor: rpc.AuthSys, Machine: "desk.example.org", GIDs: []uint32{0, 4, 24}}
	call := rpc.Call{Prog: nfs3.Program, Vers: nfs4.Version, Proc: 1, Cred: cred}
	d := xdr.NewDecoder(must(c.rpc.Call(c.t.Context(), call, items{"", 2, len(ops), items(ops)}.encode))(c.t))
	if status := d.Uint32(); status != 0 {
		c.t.Fatalf("status %d for %v", status, ops)
	}
	d.Fixed(16)
	return d
}

func (c *linuxClient) next(keepReply bool) items {
	c.sequence++
	keep := 0
	if keepReply {
		keep = 1
	}
	return items{opSequence, c.session, int(c.sequence), 0, 0, keep}
}

// on runs operations on a file handle, and returns the reply as compound does.
func (c *linuxClient) on(fh []byte, keepReply bool, ops ...any) *xdr.Decoder {
	d := c.compound(append(items{c.next(keepReply), items{opPutFH, string(fh)}}, ops...)...)
	d.Fixed(36 + 8 + 8)
	return d
}

type openFile struct{ fh, stateID []byte }

func (c *linuxClient) create(dir []byte, name string) openFile {
	modeAndUmask := items{3, 0, 0, 1 << 17, 8, 0o666, 0o022}
	d := c.on(dir, true, items{opOpen, 0, 2, 0, openOwner, 1, 0, modeAndUmask, 0, name}, opGetFH, fileAccess, allAttrs)
	stateID := d.Fixed(16)
	d.Fixed(20 + 4)                    // the directory's change, flags
	d.Fixed(4*int(d.Uint32()) + 4 + 8) // attributes set, no delegation, GETFH and its status
	return openFile{d.Opaque(128), stateID}
}

func (c *linuxClient) open(fh []byte) openFile {
	return openFile{fh, c.on(fh, true, items{opOpen, 0, 1, 0, openOwner, 0, 4}, fileAccess, allAttrs).Fixed(16)}
}

func (c *linuxClient) write(f openFile, data string) {
	c.on(f.fh, true, items{opWrite, f.stateID, 0, 0, 2, data}, changedAttrs)
}

func (c *linuxClient) getAttr(f openFile) { c.on(f.fh, false, allAttrs) }

func (c *linuxClient) close(f openFile) { c.on(f.fh, true, changedAttrs, items{opClose, 0, f.stateID}) }
