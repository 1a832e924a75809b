//go:build linux

package nfs_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/nfs"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/nlm"
)

// startNewest starts a front end with locks at the newest feature level.
func startNewest(t *testing.T, via string) *env {
	t.Helper()
	return startWith(t, fsstate.Config{FeatureLevel: fsop.LevelNewest}, func(cfg *nfs.Config, _ *spy) {
		cfg.Locks = &nfs.LockConfig{Front: "test", Via: via}
	})
}

// numbered returns a call record with another transaction id.
func numbered(xid uint32, call []byte) []byte {
	call = bytes.Clone(call)
	binary.BigEndian.PutUint32(call[4:], xid)
	return call
}

// mkdirCall succeeds when it is first executed, and fails when it is executed again.
func (e *env) mkdirCall(xid uint32, name string) []byte {
	return numbered(xid, encoded(nfs3.ProcMkdir, &nfs3.MkdirArgs{Where: nfs3.DirOpArgs{Dir: e.root, Name: name}}))
}

func reset(t *testing.T, nc *net.TCPConn) {
	t.Helper()
	kit.Must(t, nc.SetLinger(0))
	kit.Must(t, nc.Close())
}

func TestEachRunOfAProgramIsExecuted(t *testing.T) {
	for name, run := range map[string]func(e *env, nc *net.TCPConn) []nfs3.Status{
		"one call": func(e *env, nc *net.TCPConn) []nfs3.Status {
			send(t, nc, e.mkdirCall(1, "a"))
			defer nc.Close()
			return []nfs3.Status{status(t, nc)}
		},
		"two calls at once": func(e *env, nc *net.TCPConn) []nfs3.Status {
			send(t, nc, append(e.mkdirCall(1, "a"), e.mkdirCall(2, "b")...))
			defer nc.Close()
			return []nfs3.Status{status(t, nc), status(t, nc)}
		},
		"two calls and a reset": func(e *env, nc *net.TCPConn) []nfs3.Status {
			send(t, nc, e.mkdirCall(1, "a"))
			first := status(t, nc)
			send(t, nc, e.mkdirCall(2, "b"))
			defer reset(t, nc)
			return []nfs3.Status{first, status(t, nc)}
		},
	} {
		for _, via := range []string{"", "gateway-100"} {
			e := startNewest(t, via)
			for i := range 20 {
				for j, got := range run(e, kit.DialRaw(t, e.addr)) {
					_, err := e.c.Rmdir(e.ctx, e.root, "ab"[j:j+1])
					if got != nfs3.OK || err != nil {
						t.Fatalf("%s via %q, run %d, call %d: %v, and its directory: %v", name, via, i, j, got, err)
					}
				}
			}
		}
	}
}

// The program's first run has ended in order. The connections of its second run break.
func TestARetransmittedFirstCallIsExecutedOnce(t *testing.T) {
	for name, breaks := range map[string]func(nc *net.TCPConn){
		"the reply is left unread": func(nc *net.TCPConn) { nc.Close() },
		"the connection is reset":  func(nc *net.TCPConn) { reset(t, nc) },
		"the connection is silent": func(*net.TCPConn) {},
	} {
		e := startNewest(t, "")
		call := e.mkdirCall(1, "a")
		nc := kit.DialRaw(t, e.addr)
		send(t, nc, call)
		status(t, nc)
		nc.Close()
		ok[*nfs3.WccRes](t)(e.c.Rmdir(e.ctx, e.root, "a"))
		for range 2 {
			nc = kit.DialRaw(t, e.addr)
			send(t, nc, call)
			ok[int](t)(io.ReadFull(nc, make([]byte, 1)))
			breaks(nc)
		}
		nc = kit.DialRaw(t, e.addr)
		send(t, nc, call)
		if got := status(t, nc); got != nfs3.OK {
			t.Errorf("%s: the retransmission gets %v", name, got)
		}
		ok[*nfs3.WccRes](t)(e.c.Rmdir(e.ctx, e.root, "a"))
	}
}

// A program takes a lock with the same call in each run, and another releases it in between.
func TestEachRunOfAProgramTakesItsLock(t *testing.T) {
	e := startNewest(t, "")
	pc := ok[*net.UDPConn](t)(net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	go func() { _ = e.server.ServePacket(pc) }() // ends with the server
	file := ok[nfs3.FH](t)(e.c.WriteFile(e.ctx, e.root, "f", nil, 0o666))
	lock := nlm.Lock{Caller: "client", FH: file, OH: []byte{1}, SVID: 1}
	rival := lock
	rival.SVID++
	other := e.dialRPC()
	held := func() bool {
		defer e.lockCall(other, nlm.ProcUnlock, &nlm.UnlockArgs{Lock: lock})
		defer e.lockCall(other, nlm.ProcUnlock, &nlm.UnlockArgs{Lock: rival})
		return e.lockCall(other, nlm.ProcLock, &nlm.LockArgs{Exclusive: true, Lock: rival}) == nlm.Denied
	}
	call := callTo(nlm.Program, nlm.Version, uint32(nlm.ProcLock), wordsOf(&nlm.LockArgs{Exclusive: true, Lock: lock})...)
	var packets net.Conn
	byUDP := func() {
		send(t, packets, call[4:])
		ok[int](t)(packets.Read(make([]byte, 100)))
	}
	for run := range 3 {
		nc := kit.DialRaw(t, e.addr)
		send(t, nc, numbered(1, call))
		status(t, nc)
		nc.Close()
		if !held() {
			t.Errorf("run %d by TCP has no lock", run)
		}
		packets = ok[net.Conn](t)(net.Dial("udp", pc.LocalAddr().String()))
		defer packets.Close()
		kit.Must(t, packets.SetDeadline(time.Now().Add(kit.Patience)))
		byUDP()
		if !held() {
			t.Errorf("run %d by UDP has no lock", run)
		}
	}
	byUDP()
	if held() {
		t.Error("a retransmission by UDP was executed")
	}
}
