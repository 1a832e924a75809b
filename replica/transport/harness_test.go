package transport

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/simnet"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func replicaP(id uint32) wire.Principal { return wire.Principal{Role: wire.RoleReplica, ID: id} }
func clientP(id uint32) wire.Principal  { return wire.Principal{Role: wire.RoleClient, ID: id} }

// patience is the timeout of eventually; only a failing test waits so long.
func patience() time.Duration { return kit.PatienceOr(20 * time.Second) }

// eventually polls until a condition holds.
func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); time.Sleep(time.Millisecond) {
		if time.Since(began) > patience() {
			t.Fatalf("waited %v for: %s", patience(), what)
		}
	}
}

// group holds a cluster's keys and a listener for each replica. Tests start and stop transports on it.
type group struct {
	cluster *config.Cluster
	sockets map[uint32]net.Listener // opened early to reserve the ports; taken by the first transport
	ids     map[wire.Principal]auth.Identity
	quick   func(*Config)   // edits each transport's configuration; may be nil
	network *simnet.Network // nil: real sockets
}

func newGroup(t testing.TB, replicas int, gateways ...string) *group {
	t.Helper()
	o := config.Options{Gateways: gateways}
	sockets := make(map[uint32]net.Listener)
	for i := range uint32(replicas) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		kit.Must(t, err)
		t.Cleanup(func() { l.Close() })
		sockets[i] = l
		o.Replicas = append(o.Replicas, config.Addresses{Peer: l.Addr().String()})
	}
	c, ids, err := config.Generate(o)
	kit.Must(t, err)
	g := &group{cluster: c, sockets: sockets, ids: make(map[wire.Principal]auth.Identity)}
	for _, id := range ids {
		g.ids[id.Principal] = id
	}
	return g
}

// simulate runs a test on a network in memory, in simulated time. There a busy machine lets no
// timeout pass, and no kernel makes room in a full connection.
func (g *group) simulate(t *testing.T, test func(*testing.T, *group)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g.network = simnet.New()
		test(t, g)
	})
}

// keys returns a principal's keyring; a replica's own client shares the replica's.
func (g *group) keys(t testing.TB, p wire.Principal) *auth.Keyring {
	t.Helper()
	id, ok := g.ids[p]
	if !ok {
		id = g.ids[replicaP(p.ID)]
	}
	ring, err := g.cluster.Keyring(id)
	kit.Must(t, err)
	return ring
}

// make creates a transport without starting it.
func (g *group) make(t testing.TB, p wire.Principal, handler Handler) *Transport {
	t.Helper()
	cfg := Config{
		Self: p, Keys: g.keys(t, p), Peers: Peers(g.cluster, p), Handler: handler,
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)), RetryMin: time.Millisecond, RetryMax: 20 * time.Millisecond,
	}
	if p.Role == wire.RoleReplica {
		cfg.Listener = g.listen(t, p.ID)
	}
	if g.network != nil {
		cfg.Dial = g.network.Dial
	} else { // a busy machine must break no link
		cfg.HandshakeTimeout, cfg.DeadAfter = kit.Patience, kit.Patience
	}
	if g.quick != nil {
		g.quick(&cfg)
	}
	tr, err := New(cfg)
	kit.Must(t, err)
	t.Cleanup(tr.Close)
	return tr
}

// listen returns a replica's listener, or a new one at the same address if the first was used.
func (g *group) listen(t testing.TB, id uint32) net.Listener {
	t.Helper()
	if g.network != nil {
		return g.network.Listen(g.cluster.Replicas[id].Peer)
	}
	if l := g.sockets[id]; l != nil {
		delete(g.sockets, id)
		return l
	}
	l, err := net.Listen("tcp", g.cluster.Replicas[id].Peer)
	kit.Must(t, err)
	return l
}

func (g *group) start(t testing.TB, p wire.Principal, handler Handler) *Transport {
	t.Helper()
	tr := g.make(t, p, handler)
	tr.Start()
	return tr
}

// inbox is a Handler that stores the frames.
type inbox struct {
	mu  sync.Mutex
	got map[wire.Principal][]string
}

func (in *inbox) handle(from wire.Principal, frame []byte) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.got == nil {
		in.got = make(map[wire.Principal][]string)
	}
	in.got[from] = append(in.got[from], string(frame))
}

func (in *inbox) from(p wire.Principal) []string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return append([]string(nil), in.got[p]...)
}

func (in *inbox) has(p wire.Principal, frame string) bool {
	return slices.Contains(in.from(p), frame)
}

func ignore(wire.Principal, []byte) {}

// peerStats returns the counters of one peer.
func peerStats(t testing.TB, tr *Transport, p wire.Principal) PeerStats {
	t.Helper()
	for _, s := range tr.Stats().Peers {
		if s.Peer == p {
			return s
		}
	}
	t.Fatalf("%v is not a peer of %v", p, tr.cfg.Self)
	return PeerStats{}
}

// connected holds once the link is counted, too. By then it has taken over the queue.
func connected(t testing.TB, tr *Transport, p wire.Principal) func() bool {
	return func() bool {
		s := peerStats(t, tr, p)
		return s.Connected && s.Links > 0
	}
}

func numbered(n int) []string {
	s := make([]string, n)
	for i := range s {
		s[i] = fmt.Sprintf("frame %d", i)
	}
	return s
}
