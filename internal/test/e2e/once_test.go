package e2e

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
	"github.com/buildbarn/go-xdr/pkg/protocols/rpcv2"
	"golang.org/x/sys/unix"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// switchboard passes a client's connections on to one front end or another, and can lose the answer to a call.
type switchboard struct {
	site *harness.Site

	mu     sync.Mutex
	server string
	trap   *trap
}

// trap waits for the next COMPOUND with an operation.
type trap struct {
	op       nfsv4.NfsOpnum4
	xid      []byte        // of that call; nil: it has not come
	executed chan struct{} // closed when its answer has come, which the client does not get
	released chan struct{} // closing it ends the connection
}

func newSwitchboard(s *harness.Site, port int, server string) *switchboard {
	s.T.Helper()
	l, err := s.Network.Listen(s.T.Context(), s.Addr(port))
	kit.Must(s.T, err)
	s.T.Cleanup(func() { l.Close() })
	b := &switchboard{site: s, server: server}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go b.connect(client)
		}
	}()
	return b
}

func (b *switchboard) connect(client net.Conn) {
	defer client.Close()
	b.mu.Lock()
	address := b.server
	b.mu.Unlock()
	server, err := b.site.Dial(b.site.T.Context(), address)
	if err != nil {
		return // the client tries again
	}
	defer server.Close()
	go func() {
		defer server.Close()
		passRecords(server, client, func(call []byte) bool {
			b.mu.Lock()
			defer b.mu.Unlock()
			if b.trap != nil && b.trap.xid == nil && hasOperation(call, b.trap.op) {
				b.trap.xid = call[:4]
			}
			return true
		})
	}()
	passRecords(client, server, func(reply []byte) bool {
		b.mu.Lock()
		t := b.trap
		if t == nil || !bytes.Equal(t.xid, reply[:4]) {
			b.mu.Unlock()
			return true
		}
		b.trap = nil
		b.mu.Unlock()
		close(t.executed)
		<-t.released
		return false
	})
}

// passRecords copies RPC records, which both sides send in one fragment, until a connection ends or pass returns false.
func passRecords(to io.Writer, from io.Reader, pass func(record []byte) bool) {
	for {
		var mark [4]byte
		if _, err := io.ReadFull(from, mark[:]); err != nil {
			return
		}
		record := make([]byte, binary.BigEndian.Uint32(mark[:])&^(1<<31))
		if _, err := io.ReadFull(from, record); err != nil || !pass(record) {
			return
		}
		if _, err := to.Write(append(mark[:], record...)); err != nil {
			return
		}
	}
}

func hasOperation(call []byte, op nfsv4.NfsOpnum4) bool {
	r := bytes.NewReader(call)
	var head rpcv2.RpcMsg
	var args nfsv4.Compound4args
	if _, err := head.ReadFrom(r); err != nil {
		return false
	}
	if _, err := args.ReadFrom(r); err != nil {
		return false // no COMPOUND
	}
	return slices.ContainsFunc(args.Argarray, func(a nfsv4.NfsArgop4) bool { return a.GetArgop() == op })
}

// loseAnswer lets a call run until the front end has answered its operation, does something meanwhile, and has the client repeat it
// to another server.
func (b *switchboard) loseAnswer(t *testing.T, op nfsv4.NfsOpnum4, call func() error, meanwhile func(), server string) {
	t.Helper()
	set := &trap{op: op, executed: make(chan struct{}), released: make(chan struct{})}
	b.mu.Lock()
	b.trap = set
	b.mu.Unlock()
	ended := make(chan error, 1)
	go func() { ended <- call() }()
	func() {
		defer close(set.released)
		select {
		case <-set.executed:
		case err := <-ended:
			t.Fatalf("the call ended without that operation: %v", err)
		case <-time.After(harness.Patience):
			harness.Hung(t, "the operation was not answered")
		}
		meanwhile()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.server = server
	}()
	harness.Must(t, <-ended)
}

// A gateway or replica is killed when it has executed a call of Linux's client by version 4, before the answer arrives. Another machine
// then does what a second execution would spoil. The client repeats the call through another front end. At last everything is restarted.
func TestACallHappensOnceAlthoughItsFrontEndIsKilled(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	const port, replica = 12345, 1
	c := newLab(t, 4).init().start().mountable()
	gateway, startGateway := c.nfs, func() { c.startGateway(config.FirstGateway) }
	board := newSwitchboard(c.Site, port, gateway)
	a, b := lockGuestOf(c.Site, 4), lockGuestOf(c.Site, 4).use(c, 2)
	var err error
	if a.mnt, err = a.Mount(t.Context(), kernelclient.MountOptions{Server: c.Host(), Port: port, Version: 4, Locks: true}); err != nil {
		t.Fatal(err)
	}
	fronts := []struct {
		name, next    string
		kill, restart func()
	}{
		{"gateway", c.file().Replicas[replica].NFS, func() { c.gateway.Kill() }, startGateway},
		{"replica", gateway, func() { c.running[replica].Kill() }, func() { c.startReplica(replica); c.awaitVotes() }},
	}
	python := func(code string) string { return "python3 -c 'import fcntl, os; " + code + "'" }
	for i, tc := range []struct {
		name                          string
		op                            nfsv4.NfsOpnum4
		before, call, meanwhile, then string // in a directory of their own: the call on one machine, the rest on the other
	}{
		{"REMOVE", nfsv4.OP_REMOVE, "echo old >f", "rm f", "echo new >f", "grep -qx new f"},
		{"RENAME", nfsv4.OP_RENAME, "echo old >f", "mv f g", "echo new >f", "grep -qx new f; grep -qx old g"},
		{"OPEN", nfsv4.OP_OPEN, "", python(`os.open("f", os.O_CREAT|os.O_EXCL|os.O_WRONLY)`), "mv f g", `test "$(ls)" = g`},
		{"DEALLOCATE", nfsv4.OP_DEALLOCATE, "echo old >f", "fallocate -p -l 4096 f", "echo new >f", "grep -qx new f"},
		{"COPY", nfsv4.OP_COPY, "echo old >f", "cp f g", "echo new >g", "grep -qx new g"},
		// The process gives its one lock up once, and ends.
		{"LOCK", nfsv4.OP_LOCK, "touch f", python(`fcntl.lockf(os.open("f", os.O_RDWR), fcntl.LOCK_EX|fcntl.LOCK_NB)`), "if @LOCK; then exit 1; fi", "@LOCK"},
	} {
		for _, front := range tier.Stretch(fronts[i%2:][:1], fronts) { // they take turns either way
			dir := "/" + tc.name + "-" + front.name
			other := func(script string) {
				script = strings.ReplaceAll(script, "@LOCK", tc.call)
				harness.RunScript(t, b.Guest, "mkdir -p "+b.mnt+dir+"; cd "+b.mnt+dir+"; touch .\n"+script) // touch drops the cached names
			}
			other(tc.before)
			board.loseAnswer(t, tc.op, func() error {
				var out bytes.Buffer
				if exit, err := a.Script(t.Context(), "cd "+a.mnt+dir+" && "+tc.call, &out, &out); err != nil || exit != 0 {
					return fmt.Errorf("%s through a killed %s: exit status %d: %w", tc.name, front.name, exit, errors.Join(err, errors.New(out.String())))
				}
				return nil
			}, func() {
				front.kill()
				other(tc.meanwhile)
			}, front.next)
			other(tc.then)
			front.restart()
		}
	}

	held := lockRequest{File: "held", Kind: "fcntl", Type: unix.F_WRLCK}
	if !a.ask(t, held).Held {
		t.Fatal("nobody has the lock")
	}
	c.gateway.Kill()
	for _, r := range c.running {
		r.Kill()
	}
	for i := range c.running {
		c.startReplica(i)
	}
	if b.ask(t, held).Held { // the holder's gateway is still down, so it cannot have reclaimed the lock
		t.Error("restarting everything has freed a lock")
	}
	startGateway()
	a.free(t, "fcntl", "held")
	if !b.ask(t, held).Held {
		t.Error("the lock is still held after it was given up")
	}
}
