package transport

import (
	"context"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

func TestALinkNeedsEqualEpochs(t *testing.T) {
	for _, epochs := range [][2]uint64{{0, 0}, {0, 1}, {1, 0}, {2, 1}, {2, 2}} {
		g, equal := newGroup(t, 4, "gateway"), epochs[0] == epochs[1]
		g.cluster.Epoch.Number = epochs[0]
		replica := g.start(t, replicaP(0), ignore)
		g.cluster.Epoch.Number = epochs[1]
		for _, checks := range []bool{true, false} { // an earlier release does not look at the epoch
			gateway := g.make(t, clientP(100), ignore)
			if !checks {
				gateway.cfg.Keys = replica.cfg.Keys
			}
			if _, err := gateway.establish(gateway.peer(replicaP(0))); (err == nil) != equal {
				t.Errorf("epochs %v, the dialer checks: %v; got %v", epochs, checks, err)
			}
		}
		if err := Join(replica, g.make(t, clientP(0), ignore)); (err == nil) != equal {
			t.Errorf("joining epochs %v: %v", epochs, err)
		}
	}
}

func TestJoiningAClosedTransportLeavesNoLink(t *testing.T) {
	g := newGroup(t, 4)
	replica, own := g.make(t, replicaP(0), ignore), g.make(t, clientP(0), ignore)
	own.Close()
	if err := Join(replica, own); err != nil || replica.Connected(clientP(0)) {
		t.Errorf("connected: %v, %v", replica.Connected(clientP(0)), err)
	}
}

func TestAPortKeepsAConnectionForTheNextTransport(t *testing.T) {
	g := newGroup(t, 4)
	port := NewPort(g.listen(t, 0))
	t.Cleanup(func() { port.Close() })
	g.quick = func(c *Config) { c.Chain = func(conn net.Conn) { fmt.Fprint(conn, "the chain") } }
	start := func() *Transport {
		g.sockets[0] = port.Listener()
		return g.start(t, replicaP(0), ignore)
	}
	start().Close()
	early, err := net.Dial("tcp", g.cluster.Replicas[0].Peer)
	if err != nil {
		t.Fatal(err)
	}
	defer early.Close()
	next := start()
	conn, err := DialChain(t.Context(), func(context.Context, string) (net.Conn, error) { return early, nil }, "")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(conn); string(got) != "the chain" || next.Stats().HandshakesRefused != 0 {
		t.Errorf("got %q, %v, and %d refusals", got, err, next.Stats().HandshakesRefused)
	}
}

func TestAReplicaWithoutAChainDoesNotWarnOfQuestions(t *testing.T) {
	g := newGroup(t, 4)
	replica := g.start(t, replicaP(0), ignore)
	if _, err := DialChain(t.Context(), nil, g.cluster.Replicas[0].Peer); !errors.Is(err, ErrNoChain) {
		t.Errorf("got %v, want ErrNoChain", err)
	}
	replica.Close()
	if len(replica.strangers) > 0 {
		t.Errorf("it was logged as another version: %v", replica.strangers)
	}
}

func TestAProcessStaysTheSameInTheNextEpoch(t *testing.T) {
	g := newGroup(t, 4, "gateway")
	replica := g.start(t, replicaP(0), ignore)
	var first *Transport
	g.quick = func(c *Config) { c.Lasting, c.Knows, c.Previous = true, "some keys", first }
	first = g.start(t, clientP(100), ignore)
	first.Send(replicaP(0), []byte("hello"))
	eventually(t, "a frame, and what the gateway knows", func() bool {
		s := peerStats(t, replica, clientP(100))
		return s.FramesIn == 1 && s.Knows == "some keys"
	})
	first.Close()
	g.cluster.Epoch.Number++
	next := g.make(t, clientP(100), ignore)
	if got, want := peerStats(t, next, replicaP(0)), peerStats(t, first, replicaP(0)); got.Links != want.Links || got.BytesOut != want.BytesOut {
		t.Errorf("the counters are %+v, and were %+v", got, want)
	}
	if next.serial.Cmp(first.serial) != 0 {
		t.Error("a process with the same key that started later would take the links")
	}
}

func FuzzClaims(f *testing.F) {
	f.Add("", "epochs/1", uint64(0))
	f.Add("18446744073709551616", "a\x1b[2J", uint64(1))
	f.Fuzz(func(t *testing.T, named, knows string, own uint64) {
		subject := &pkix.Name{SerialNumber: named, OrganizationalUnit: []string{knows}}
		if same := strings.TrimLeft(named, "0") == strings.TrimLeft(fmt.Sprint(own), "0"); same != (checkEpoch(subject, own) == nil) {
			t.Errorf("%q in epoch %d: %v", named, own, checkEpoch(subject, own))
		}
		if got := knowsIn(subject); len(got) > knowsMax || strings.ContainsAny(got, "\x00\n\x1b") {
			t.Errorf("a client may say %q", got)
		}
	})
}
