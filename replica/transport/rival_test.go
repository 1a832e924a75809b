package transport

import (
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// connections counts a client's links to four replicas.
func connections(t *Transport) (n int) {
	for i := range uint32(4) {
		if t.Connected(replicaP(i)) {
			n++
		}
	}
	return n
}

// All replicas serve the same one of two processes with one key, so it has a quorum, and both sides know the reason.
// The other one is served once the first is gone.
func TestOneOfTwoProcessesWithOneKeyIsServed(t *testing.T) {
	g := newGroup(t, 4, "gateway")
	g.quick = func(c *Config) { c.DeadAfter, c.Lasting = 300*time.Millisecond, true }
	var replicas []*Transport
	for i := range uint32(4) {
		replicas = append(replicas, g.start(t, replicaP(i), func(wire.Principal, []byte) {}))
	}
	first := g.make(t, clientP(100), func(wire.Principal, []byte) {})
	second := g.make(t, clientP(100), func(wire.Principal, []byte) {})
	second.Start() // it may get links before the first one starts
	eventually(t, "the second process has a link", func() bool { return connections(second) > 0 })
	first.Start()
	taken := func() (n int) {
		for _, p := range second.Stats().Peers {
			if p.KeyTaken {
				n++
			}
		}
		return n
	}
	eventually(t, "all replicas serve the first, and tell the second why not", func() bool {
		return connections(first) == 4 && connections(second) == 0 && taken() == 4
	})
	for i, r := range replicas {
		for _, p := range r.Stats().Peers {
			if p.Peer == clientP(100) && (p.Rival.Kept == "" || p.Rival.Refused == "" || p.Rival.Kept == p.Rival.Refused) {
				t.Errorf("replica %d does not know both processes: %+v", i, p.Rival)
			}
		}
	}
	eventually(t, "the first knows that the replicas refuse another process", func() bool {
		for i := range uint32(4) {
			if !first.peer(replicaP(i)).shared.Load() {
				return false
			}
		}
		return true
	})
	first.Close()
	eventually(t, "the second process is served", func() bool { return connections(second) == 4 && taken() == 0 })
}

// A gateway is killed while replicas still read what it has sent. The process that is started in its place is the only living one
// with the key, so no replica may tell it that another process uses the key: it would end (endIfCloned in internal/server).
func TestARestartedGatewayIsNoClone(t *testing.T) {
	tier.Slow(t)
	g := newGroup(t, 4, "gateway")
	g.quick = func(c *Config) { c.Lasting, c.RetryMin, c.RetryMax = true, 0, 0 } // the defaults
	for i := range uint32(4) {
		g.start(t, replicaP(i), func(wire.Principal, []byte) { time.Sleep(10 * time.Millisecond) }) // a slow replica: 100 frames a second
	}
	first := g.make(t, clientP(100), func(wire.Principal, []byte) {})
	first.Start()
	eventually(t, "the first process has its links", func() bool { return connections(first) == 4 })
	for range 300 { // 19 MB: a second of large writes
		for i := range uint32(4) {
			first.Send(replicaP(i), make([]byte, 64<<10))
		}
	}
	eventually(t, "the replicas' machines have received more than the replicas have read", func() bool {
		for i := range uint32(4) {
			if _, _, moved := first.Progress(replicaP(i)); moved < 2<<20 {
				return false
			}
		}
		return true
	})
	first.Close() // the process is gone, and its operating system has closed the connections
	second := g.make(t, clientP(100), func(wire.Principal, []byte) {})
	second.Start()
	eventually(t, "the only living process is served", func() bool {
		for _, p := range second.Stats().Peers {
			if p.KeyTaken {
				t.Fatalf("%v told the only living process that another one uses its key", p.Peer)
			}
		}
		return connections(second) == 4
	})
}
