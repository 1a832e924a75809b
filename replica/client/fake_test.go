package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

const gateway wire.ClientID = 100

// group simulates the replicas in memory, inside a synctest bubble. Frames take time; replicas check authenticators,
// order requests, execute each number of a slot once, and answer. The agreement among replicas is not simulated: the
// primary alone decides, and if it is mute, the next backup that gets a request becomes the primary. Tests can modify
// any replica's replies.
type group struct {
	rng  *rand.Rand
	t    testing.TB
	n    int
	keys *authtest.Cluster

	lie    map[wire.ReplicaID]func(*wire.Reply) []*wire.Reply // replaces a replica's reply
	lose   func(to wire.ReplicaID, r *wire.Request) bool      // requests dropped by the network
	delay  func() time.Duration
	query  func(op []byte, at wire.ReplicaID) ([]byte, bool) // answers read-only operations
	number func(at wire.ReplicaID) []byte                    // answers queries for the last number; nil: no answer
	keeps  map[wire.ReplicaID]bool                           // replicas that do not pass requests on
	signed bool                                              // requests are signed
	relays bool                                              // backups forward requests to the primary; large ones only when retransmitted

	mu       sync.Mutex
	client   *Client
	mute     map[wire.ReplicaID]bool
	view     wire.View
	history  []string // operations in the order of their execution
	last     map[wire.Slot]executed
	requests []arrival
	retries  int // RETRYs that have arrived
	held     map[holding]*wire.Request
	carried  []wire.ReplicaID // the carriers, in order
	hashed   wire.Result      // the last result
}

type executed struct {
	number uint64
	result []byte
}

// holding names the last request of a slot that a replica has received.
type holding struct {
	at   wire.ReplicaID
	slot wire.Slot
}

// arrival is a request received by a replica.
type arrival struct {
	to wire.ReplicaID
	r  *wire.Request
}

func newGroup(t testing.TB, n int) *group {
	g := &group{
		t: t, rng: tier.SharedRand(tier.Seed(t, 1)), n: n, keys: authtest.New(t, n, gateway),
		lie: map[wire.ReplicaID]func(*wire.Reply) []*wire.Reply{}, mute: map[wire.ReplicaID]bool{}, keeps: map[wire.ReplicaID]bool{}, last: map[wire.Slot]executed{},
		held:  map[holding]*wire.Request{},
		lose:  func(wire.ReplicaID, *wire.Request) bool { return false },
		delay: func() time.Duration { return time.Millisecond },
		query: func(op []byte, _ wire.ReplicaID) ([]byte, bool) { return append([]byte("read "), op...), true },
	}
	g.number = func(wire.ReplicaID) []byte { return wire.LastNumberAnswer(g.largest()) }
	return g
}

// connect makes the group's client; change may edit its configuration.
func (g *group) connect(change func(*Config)) *Client {
	g.t.Helper()
	cfg := Config{
		ID: gateway, N: g.n, Keys: g.keys.Keyring(authtest.Client(gateway)), Send: g.send,
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)), RequestTimeout: 100 * time.Millisecond, Draw: func() float64 { return 1 },
	}
	if change != nil {
		change(&cfg)
	}
	c, err := New(cfg)
	if err != nil {
		g.t.Fatal(err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.client = c
	return c
}

// change changes the group after a call, when everything that was on its way has arrived.
func (g *group) change(how func()) {
	time.Sleep(time.Second) // simulated
	synctest.Wait()
	g.mu.Lock()
	defer g.mu.Unlock()
	how()
}

// send is the network to the replicas.
func (g *group) send(to wire.Principal, frame []byte) bool {
	frame = bytes.Clone(frame)
	time.AfterFunc(g.delay(), func() { g.arrive(wire.ReplicaID(to.ID), frame) })
	return true
}

func (g *group) arrive(at wire.ReplicaID, frame []byte) {
	verifier := g.keys.Verifier(authtest.Replica(at))
	if g.signed {
		verifier = verifier.ExpectSignatures()
	}
	v, err := verifier.Verify(authtest.Client(gateway), frame)
	if err != nil {
		g.t.Errorf("replica %d refuses a request: %v", at, err)
		return
	}
	if m, ok := v.Message().(*wire.Retry); ok {
		g.retry(at, m)
		return
	}
	r, direct := v.Message().(*wire.Request)
	if !direct {
		r = g.passOn(at, v.Message().(*wire.Carry))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.AsksLastNumber() {
		if number := g.number(at); !g.mute[at] && number != nil {
			g.reply(at, r, number, true)
		}
		return
	}
	if g.lose(at, r) {
		return
	}
	g.requests = append(g.requests, arrival{at, r})
	if g.mute[at] {
		return
	}
	g.held[holding{at, r.Slot}] = r
	if r.ReadOnly() {
		if result, ok := g.query(r.Op, at); ok {
			g.reply(at, r, result, true)
			return
		}
	}
	g.order(at, r)
}

// retry acts as if the client had sent its request again and asked for the result. A replica that lacks it asks for it,
// unless it has executed it.
func (g *group) retry(at wire.ReplicaID, m *wire.Retry) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.retries++
	r := g.held[holding{at, m.Slot}]
	switch {
	case g.mute[at]:
	case r != nil && r.Digest() == m.Digest:
		again := *r
		again.Flags |= wire.FlagFullReply
		g.order(at, &again)
	case m.Number <= g.last[m.Slot].number:
		g.order(at, wire.NewRequest(m.Client, m.Slot, m.Number, wire.FlagFullReply, at, nil))
	default:
		g.deliver(at, wire.Encode(&wire.FetchRequest{Replica: at, Digests: []wire.Digest{m.Digest}}))
	}
}

// passOn does a carrier's work, and returns the request.
func (g *group) passOn(at wire.ReplicaID, m *wire.Carry) *wire.Request {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m.To != 0 {
		g.carried = append(g.carried, at)
	}
	for i := range wire.ReplicaID(g.n) {
		if m.For(i) && !g.keeps[at] && !g.mute[at] {
			time.AfterFunc(g.delay(), func() { g.arrive(i, m.Frame) })
		}
	}
	return m.Request()
}

// largest returns the largest executed request number.
func (g *group) largest() (last uint64) {
	for _, e := range g.last {
		last = max(last, e.number)
	}
	return last
}

// order executes a request if this replica is the primary, or becomes it because the primary is mute.
func (g *group) order(at wire.ReplicaID, r *wire.Request) {
	last := g.last[r.Slot]
	switch {
	case r.Number < last.number:
		later := *r
		later.Number, later.Flags, later.Replier = last.number, 0, nobody // the digest is enough
		g.reply(at, &later, last.result, false)
		return
	case r.Number == last.number:
		g.reply(at, r, last.result, false)
		return
	}
	primary := wire.ReplicaID(uint64(g.view) % uint64(g.n))
	if g.relays && !r.Full() && r.Large(16<<10) && at != primary {
		return // backups do not suspect the primary yet: its copy may be on its way
	}
	if g.mute[primary] {
		g.view++
		primary = wire.ReplicaID(uint64(g.view) % uint64(g.n))
	}
	if at != primary && !g.relays {
		return
	}
	g.history = append(g.history, string(r.Op))
	echo := r.Op[:min(len(r.Op), 64<<10)] // still a large result, but quicker to hash
	last = executed{r.Number, fmt.Appendf(nil, "%s was operation %d", echo, len(g.history))}
	g.last[r.Slot] = last
	for i := range wire.ReplicaID(g.n) {
		if !g.mute[i] {
			g.reply(i, r, last.result, false)
		}
	}
}

func (g *group) reply(from wire.ReplicaID, r *wire.Request, result []byte, read bool) {
	m := &wire.Reply{
		View: g.view, Client: r.Client, Slot: r.Slot, Number: r.Number, Replica: from, Tentative: !read, ReadOnly: read,
		Digest: g.digestOf(result),
	}
	if r.Full() || r.Replier == from {
		m.Full, m.Result = true, result
	}
	replies := []*wire.Reply{m}
	if lie := g.lie[from]; lie != nil {
		replies = lie(m)
	}
	for _, m := range replies {
		g.deliver(from, wire.Encode(m))
	}
}

// digestOf hashes a result once for all replicas.
func (g *group) digestOf(result []byte) wire.Digest {
	if len(result) == 0 || !bytes.Equal(result, g.hashed.Bytes) {
		g.hashed = wire.NewResult(bytes.Clone(result))
	}
	return g.hashed.Digest
}

// deliver is the network to the client.
func (g *group) deliver(from wire.ReplicaID, frame []byte) {
	c := g.client
	time.AfterFunc(g.delay(), func() { c.Receive(authtest.Replica(from), frame) })
}

// arrivals counts the requests received by a replica.
func (g *group) arrivals(at wire.ReplicaID) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	count := 0
	for _, a := range g.requests {
		if a.to == at {
			count++
		}
	}
	return count
}

func (g *group) forget() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.requests = nil
}

func (g *group) executions() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return append([]string(nil), g.history...)
}

func mustInvoke(t testing.TB, c *Client, op string, readOnly bool) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	result, err := c.Invoke(ctx, []byte(op), readOnly)
	if err != nil {
		t.Fatalf("invoking %q: %v", op, err)
	}
	return string(result)
}

func expect(t testing.TB, what, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %q, want %q", what, got, want)
	}
}

// falsely replaces a reply's result, with a matching digest.
func falsely(result string) func(*wire.Reply) []*wire.Reply {
	digest := wire.ResultDigest([]byte(result))
	return func(r *wire.Reply) []*wire.Reply {
		m := *r
		m.Full, m.Result, m.Digest, m.Tentative = true, []byte(result), digest, false
		return []*wire.Reply{&m}
	}
}

func nothing(*wire.Reply) []*wire.Reply { return nil }

// withoutResult sends only the digest, even if the full result was requested.
func withoutResult(r *wire.Reply) []*wire.Reply {
	m := *r
	m.Full, m.Result = false, nil
	return []*wire.Reply{&m}
}

// lateResults makes every full result arrive some time after the other replicas' digests.
func (g *group) lateResults(by func(*wire.Reply) time.Duration) {
	for i := range wire.ReplicaID(g.n) {
		g.lie[i] = func(r *wire.Reply) []*wire.Reply {
			if !r.Full {
				return []*wire.Reply{r}
			}
			time.AfterFunc(by(r), func() { g.deliver(i, wire.Encode(r)) })
			return nil
		}
	}
}

func (g *group) random(low, high time.Duration) func() time.Duration {
	return func() time.Duration { return low + time.Duration(g.rng.Int64N(int64(high-low))) }
}
