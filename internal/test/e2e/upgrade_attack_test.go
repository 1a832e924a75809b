package e2e

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/auth"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// partialClient is a faulty client with a real key. It keeps sending requests whose MACs convince only some replicas (the "big MAC"
// attack, Clement et al., NSDI '09).
type partialClient struct {
	id     wire.ClientID
	keys   *auth.Keyring
	links  *transport.Transport
	n      int
	number uint64
}

// startPartialClient lets the holder of a key attack until the test ends.
func (c *cluster) startPartialClient(keyFile string) {
	c.T.Helper()
	identity, err := auth.ReadKeyFile(keyFile, nil)
	kit.Must(c.T, err)
	keys, err := c.file().Keyring(identity)
	kit.Must(c.T, err)
	links, err := transport.New(transport.Config{
		Self: identity.Principal, Keys: keys, Peers: transport.Peers(c.file(), identity.Principal), Dial: c.Network.Dial,
		Handler: func(wire.Principal, []byte) {}, Log: slog.New(slog.DiscardHandler),
	})
	kit.Must(c.T, err)
	links.Start()
	client := &partialClient{id: wire.ClientID(identity.Principal.ID), keys: keys, links: links, n: c.file().N()}
	numbers, err := wire.NumbersOf(keys.KeyNumber(client.id))
	kit.Must(c.T, err)
	client.number = numbers.At(time.Now().UnixNano())
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.T.Context()))
	var ended sync.WaitGroup
	ended.Go(func() {
		pace := time.NewTicker(tier.Stretch(50*time.Millisecond, 20*time.Millisecond))
		defer pace.Stop()
		for ctx.Err() == nil {
			<-pace.C
			if err := client.attack(); err != nil {
				c.T.Error("authenticating a request:", err)
				return
			}
		}
	})
	c.T.Cleanup(func() {
		cancel()
		ended.Wait()
		links.Close()
	})
}

// attack sends each replica, as if it were the primary, a request that convinces it and up to 2f others. Each has a slot for its own
// requests, so whichever is the primary, or becomes it, has one to propose.
func (c *partialClient) attack() error {
	c.number++
	friends := int(c.number % 3)
	size := 100
	if c.number/3%4 == 0 {
		size = 20 << 10 // a large request, which its proposal does not contain
	}
	op := fsstate.EncodeOp(&fsstate.Op{Args: &fsstate.Write{Data: make([]byte, size)}}) // to no file
	for target := range c.n {
		r := wire.NewRequest(c.id, wire.Slot(target), c.number, 0, 0, op)
		if err := auth.Authenticate(c.keys, r, c.n); err != nil {
			return err
		}
		convinced := func(i int) bool { return (i-target+c.n)%c.n <= friends }
		for i := range r.Auth {
			if !convinced(i) {
				r.Auth[i][0]++
			}
		}
		frame := wire.Encode(r)
		for i := range c.n {
			if convinced(i) {
				c.links.Send(wire.Principal{Role: wire.RoleReplica, ID: uint32(i)}, bytes.Clone(frame))
			}
		}
	}
	return nil
}

// steadyWriter appends records of one size to a file.
type steadyWriter struct {
	file  nfs3.FH
	size  int
	every time.Duration
	calls atomic.Int64 // acknowledged
}

func (w *steadyWriter) record(i int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%08d", i), w.size/8)
}

// steadyWrites is a load of small and large writes.
type steadyWrites struct {
	t       *testing.T
	c       *nfsclient.Client
	cancel  context.CancelFunc
	ended   sync.WaitGroup
	writers []*steadyWriter
}

func (c *cluster) startSteadyWrites(t *testing.T) *steadyWrites {
	t.Helper()
	l := &steadyWrites{t: t, c: c.Library(c.Addr(harness.Port))}
	root, err := l.c.Mount(t.Context(), "/")
	kit.Must(t, err)
	const small, large = 64, 24 << 10 // large ones are not part of their proposals
	for i, size := range []int{small, small, small, large} {
		w := &steadyWriter{size: size, every: tier.Stretch(100*time.Millisecond, 10*time.Millisecond)}
		if size == large {
			w.every = max(w.every, 50*time.Millisecond)
		}
		w.file, err = l.c.WriteFile(t.Context(), root, fmt.Sprint("steady-", i), nil, 0o644)
		kit.Must(t, err)
		l.writers = append(l.writers, w)
	}
	ctx, cancel := context.WithCancel(t.Context())
	l.cancel = cancel
	t.Cleanup(l.ended.Wait)
	for _, w := range l.writers {
		l.ended.Go(func() { l.write(ctx, w) })
	}
	return l
}

func (l *steadyWrites) write(ctx context.Context, w *steadyWriter) {
	pace := time.NewTicker(w.every)
	defer pace.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		<-pace.C
		if _, err := l.c.Write(l.t.Context(), w.file, uint64(i*w.size), w.record(i), nfs3.FileSync); err != nil {
			if l.t.Context().Err() == nil { // else the test has ended the call
				l.t.Errorf("write %d of %d bytes: %v", i, w.size, err)
			}
			return
		}
		w.calls.Add(1)
	}
}

// goOn waits until each writer has made some more calls.
func (l *steadyWrites) goOn() {
	l.t.Helper()
	var goals []int64
	for _, w := range l.writers {
		goals = append(goals, w.calls.Load()+tier.Stretch[int64](10, 100))
	}
	for i, w := range l.writers {
		state := func() string { return fmt.Sprintf("writer %d has made %d of %d", i, w.calls.Load(), goals[i]) }
		harness.Await(l.t, "steady writes", func() bool { return w.calls.Load() >= goals[i] }, state)
	}
}

// stop ends the load and compares the files with the acknowledged writes.
func (l *steadyWrites) stop() {
	l.t.Helper()
	l.cancel()
	l.ended.Wait()
	for i, w := range l.writers {
		got, err := l.c.ReadFile(l.t.Context(), w.file)
		kit.Must(l.t, err)
		var want []byte
		for i := range int(w.calls.Load()) {
			want = append(want, w.record(i)...)
		}
		if !bytes.Equal(got, want) {
			l.t.Errorf("file %d differs from its %d acknowledged writes", i, w.calls.Load())
		}
	}
}

// accusation matches metrics of faults that no correct replica commits.
var accusation = regexp.MustCompile(`(?m)^bfsd_suspicions_total\{.*what="(equivocation|bad_new_view|bad_proposal|bad_choice|diverging_checkpoint)"\} [1-9].*$`)

// checkAccusations reports what a replica says against others, all of which are correct.
func (c *cluster) checkAccusations(id int) {
	c.T.Helper()
	for _, line := range accusation.FindAllString(c.metrics(id), -1) {
		c.T.Errorf("replica %d accuses a correct one: %s", id, line)
	}
}

// A cluster of release 0.2 is upgraded one replica at a time, while a faulty client makes every primary propose requests that too few
// others can authenticate. The releases have different ways out of that, and mixed groups must find one, too.
func TestAnUpgradeGoesOnDespitePartialMACs(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	next := testbin.Bfsd(t)
	u := releasedCluster(t, release02).start()
	all := slices.Collect(maps.Values(u.running))
	load := u.startSteadyWrites(t)
	u.startPartialClient(filepath.Join(u.dir, "operator-102", "key"))

	start := func(id int) {
		u.checkAccusations(id)
		u.restartAs(next, id)
		all = append(all, u.running[id])
		u.wait(id)
	}
	load.goOn()
	for id := range 4 {
		start(id)
		if id == 1 {
			start(0) // a restart of an upgraded replica
		}
		load.goOn()
	}
	u.bfsd("snapshot create upgraded") // the files of the old release go into it, under load
	load.goOn()
	load.stop()

	u.AwaitEqualRoots(u.dir)
	for i := range u.running {
		u.checkAccusations(i)
	}
	for _, s := range all {
		for _, bad := range []string{"bad log record", "panic", "equivocation", "state differs from stable checkpoint"} {
			if strings.Contains(s.Output.String(), bad) {
				t.Errorf("%v says %q:\n%s", s.Cmd.Args, bad, s.Output)
			}
		}
	}
}
