package uneven

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/chain"
	"bfsd/internal/test/kit"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// Attack is a faulty primary that also has a client's key. It takes the place of the stopped primary.
type Attack struct {
	Files           []*config.Cluster // those of the replicas
	Primary, Client auth.Identity
	View            wire.View
	Executed        wire.Seq    // the last batch of the stopped primary
	Dir, File       fsop.Handle // the client may change them

	Listener net.Listener // at the primary's address
	Dial     transport.Dial
	// Until waits for a condition, or ends the test.
	Until func(what string, holds func() bool)
}

// batches is the number of proposals. A refused one leaves a gap, which the next view fills, so those
// behind it execute, too.
const batches = 40

// attacker is a running Attack.
type attacker struct {
	*Attack
	t      testing.TB
	rng    *rand.Rand
	client *auth.Keyring
	number uint64 // of the last request
}

// Run proposes its batches, and then says nothing until it is stopped, or the test ends.
func (a *Attack) Run(t testing.TB, rng *rand.Rand) (stop func()) {
	t.Helper()
	cluster, self := a.Files[0], a.Primary.Principal
	keys, err := cluster.Keyring(a.Primary)
	kit.Must(t, err)
	peers := transport.Peers(cluster, self)
	links, err := transport.New(transport.Config{
		Self: self, Keys: keys, Peers: peers, Listener: a.Listener, Dial: a.Dial,
		Handler: func(wire.Principal, []byte) {}, Log: slog.New(slog.DiscardHandler),
	})
	kit.Must(t, err)
	links.Start()
	stop = sync.OnceFunc(func() { links.Close() })
	t.Cleanup(stop)
	var backups []wire.Principal
	for _, r := range cluster.Replicas {
		if p := r.ID.Principal(); p != self {
			a.Until(fmt.Sprint("a link to ", p), func() bool { return links.Connected(p) })
			backups = append(backups, p)
		}
	}

	at := attacker{Attack: a, t: t, rng: rng}
	at.client, err = cluster.Keyring(a.Client)
	kit.Must(t, err)
	numbers, err := wire.NumbersOf(at.client.KeyNumber(wire.ClientID(a.Client.Principal.ID)))
	kit.Must(t, err)
	at.number = numbers.At(time.Now().UnixNano())
	for i := range wire.Seq(batches) {
		m := at.proposal(a.Executed + 1 + i)
		commit := &wire.Commit{View: m.View, Seq: m.Seq, Digest: m.BatchDigest(), Replica: m.Replica}
		for _, backup := range backups {
			links.Send(backup, wire.Encode(m))
			links.Send(backup, wire.Encode(commit))
		}
	}
	return stop
}

// proposal makes a batch that tries one limit of some replica's file. More at once would leave few
// batches that a quorum accepts.
func (a *attacker) proposal(seq wire.Seq) *wire.PrePrepare {
	file := pick(a.rng, a.Files...)
	limits := &file.Tunables
	now, count, slot := time.Now(), 1, wire.Slot(0)
	var args fsop.Args = &fsop.Mkdir{Dir: a.Dir, Name: fmt.Sprint(seq)} // these reach max_inodes
	switch kind := a.rng.IntN(8); {
	case seq == a.Executed+1: // all accept the first, which shows that the attack reaches them
	case kind < 2:
		slot = wire.Slot(a.around(limits.ClientSlots, 1))
	case kind == 2:
		slot = pick[wire.Slot](a.rng, 4095, 4096, math.MaxUint32)
	case kind == 3:
		count = max(1, a.around(limits.BatchRequests, 1))
	case kind == 4:
		count = 2
		args = a.write(a.around(limits.BatchBytes/2, 256))
	case kind == 5:
		args = a.write(a.around(limits.LargeRequestBytes, 256))
	case kind == 6:
		now = now.Add(time.Duration(pick(a.rng, -1, 1)*a.around(limits.ClockSkewMS, 2000)) * time.Millisecond)
	default:
		args = &fsop.Allocate{Object: a.File, Length: uint64(a.around(int(file.Limits.MaxBytes), 1<<20))}
	}
	var requests []*wire.Request
	var inline []bool
	for range count {
		requests = append(requests, a.request(slot, fsop.EncodeOp(&fsop.Op{Args: args})))
		inline = append(inline, true)
	}
	if count == 1 && a.rng.IntN(2) == 0 {
		requests = append(requests, a.request(slot, a.orderedOp()))
		inline = append(inline, true)
	}
	if seq == a.Executed+1 { // a batch of one request fits every limit
		requests, inline = requests[:1], inline[:1]
	}
	choice := binary.BigEndian.AppendUint64(nil, uint64(now.UnixNano()))
	return wire.NewPrePrepare(a.View, seq, wire.ReplicaID(a.Primary.Principal.ID), choice, requests, inline)
}

// around returns a limit, or the value a step below or above it.
func (a *attacker) around(limit, step int) int { return limit + step*(a.rng.IntN(3)-1) }

func (a *attacker) write(size int) fsop.Args {
	return &fsop.Write{Object: a.File, Offset: a.rng.Uint64N(1 << 20), Data: make([]byte, size)}
}

// orderedOp encodes an operation with an fsop.Order, which earlier releases do not know. The order may
// come too early, name a request that never comes, precede a bundle or a kind that has none, or be cut short.
func (a *attacker) orderedOp() []byte {
	order := &fsop.Order{
		Size:   pick[uint64](a.rng, 0, 1<<20, math.MaxUint64),
		After:  chain.Name{Slot: pick[uint32](a.rng, 0, 1, math.MaxUint32), Number: pick(a.rng, 0, a.number, math.MaxUint64)},
		Sorted: a.rng.IntN(2) == 0,
	}
	if a.rng.IntN(4) == 0 {
		bundle, _ := fsop.AppendBundle(nil, []*fsop.Op{{Args: a.write(100)}, {Args: a.write(fsop.PageSize)}}, order)
		return bundle[:len(bundle)-a.rng.IntN(2)]
	}
	op := fsop.AppendArrival(nil, &fsop.Arrival{Order: order})
	if a.rng.IntN(4) == 0 {
		op = op[:1+a.rng.IntN(len(op)-1)]
	}
	args := pick[fsop.Args](a.rng, a.write(100), a.write(100), &fsop.Allocate{Object: a.File, Length: 1 << 16})
	return fsop.AppendOp(op, &fsop.Op{Args: args})
}

func (a *attacker) request(slot wire.Slot, op []byte) *wire.Request {
	a.number++
	r := wire.NewRequest(wire.ClientID(a.Client.Principal.ID), slot, a.number, 0, 0, op)
	kit.Must(a.t, auth.Authenticate(a.client, r, len(a.Files)))
	return r
}
