package fsservice_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/fsstate"
	"bfsd/internal/epoch"
	"bfsd/internal/epoch/follow"
	"bfsd/internal/fsservice"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/simtime"
	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// site is a cluster of real nodes with the file system, in simulated time. It does for them what a
// server and an operator would. Only the test's goroutine changes it.
type site struct {
	*testing.T
	first                           *config.Cluster
	userKey, backupKey, operatorKey auth.Identity
	user, operator                  *client.Client

	members []*host                          // of the current epoch
	hosts   []*host                          // all that have existed
	onDisk  atomic.Pointer[func(errorfs.Op)] // runs before each disk operation
	written atomic.Int64                     // files that the user has finished
}

// host is the machine of a replica or a newcomer.
type host struct {
	id    wire.ReplicaID
	addr  string
	disk  *crashdisk.Disk
	chain *follow.Keeper
	join  *auth.PrivateKey // nil: a founder
	keys  sync.Map         // private ones by public ones

	// Of its current process.
	stop    func() error
	metrics *prometheus.Registry
	node    atomic.Pointer[replica.Node]
	joining atomic.Pointer[observe.Status]
}

var silent = slog.New(slog.DiscardHandler)

func atSite(t *testing.T, d config.Durability, test func(*site)) {
	t.Helper()
	simtime.Test(t, func(t *testing.T) {
		s := &site{T: t}
		o := config.Options{
			Gateways: []string{"user"}, Backups: []string{"backup"}, Operators: []string{"operator"},
			Durability: d, Rules: uint32(fsstate.RulesNewest), Tunables: config.DefaultTunables(),
		}
		o.Tunables.CheckpointInterval = 8
		for i := range 4 {
			o.Replicas = append(o.Replicas, config.Addresses{Peer: hostAddr(i)})
		}
		first, ids, err := config.Generate(o)
		s.must(err)
		s.first, s.userKey, s.backupKey, s.operatorKey = first, ids[4], ids[5], ids[6]
		defer s.stopAll()
		for id := range wire.ReplicaID(4) {
			h := s.newHost(id)
			h.keys.Store(ids[id].Key.Public(), ids[id].Key)
			s.members = append(s.members, h)
		}
		s.startAll()
		for _, h := range s.members {
			s.asFrontEnd(h, func(c *client.Client) {
				_, err := s.call(c, &fsstate.VoteSettings{Configuration: fsservice.Configuration(first)})
				s.must(err)
			})
		}
		test(s)
	})
}

func hostAddr(i int) string { return fmt.Sprintf("127.0.0.%d:7000", i+1) }

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) await(what string, holds func() bool) {
	s.Helper()
	for began := time.Now(); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			s.Fatalf("waited in vain for %s", what)
		}
	}
}

func (s *site) chainOf(links []*epoch.Link) *follow.Keeper {
	k, err := follow.Open(s.first, "", follow.Log(silent))
	s.must(err)
	for _, l := range links {
		s.must(k.Adopt(l))
	}
	return k
}

func (s *site) newHost(id wire.ReplicaID) *host {
	h := &host{id: id, addr: hostAddr(len(s.hosts)), disk: crashdisk.New(), chain: s.chainOf(nil), stop: func() error { return nil }}
	s.hosts = append(s.hosts, h)
	return h
}

func (s *site) newcomer(id wire.ReplicaID) *host {
	h := s.newHost(id)
	h.join = auth.GenerateKey()
	return h
}

func (h *host) rekey(c *config.Cluster) (*auth.Keyring, error) {
	if int(h.id) < c.N() {
		if key, ok := h.keys.Load(c.Replicas[h.id].Key); ok {
			return c.Keyring(auth.Identity{Cluster: c.ID, Principal: wire.Principal{Role: wire.RoleReplica, ID: uint32(h.id)}, Key: key.(*auth.PrivateKey)})
		}
	}
	return nil, replica.ErrRetired
}

func (h *host) offer(ctx context.Context, c *client.Client) error {
	l, err := fsservice.ReadLedger(ctx, c)
	if err != nil {
		return err
	}
	key := auth.GenerateKey()
	h.keys.Store(key.Public(), key)
	return fsservice.ApplyEpochs(ctx, c, &epoch.Command{Offer: &epoch.Offer{Version: l.Version, Key: key.Public()}})
}

func (s *site) newService() *fsservice.Service {
	return fsservice.New(fsstate.New(fsservice.FirstConfig(s.first)), time.Hour)
}

// options has no Keys if the host's chain does not name it.
func (s *site) options(h *host) replica.Options {
	h.metrics = prometheus.NewRegistry()
	cluster := h.chain.Chain().Cluster()
	keys, _ := h.rekey(cluster)
	return replica.Options{
		Cluster: cluster, Keys: keys, Epochs: h.chain, Rekey: h.rekey, Service: s.newService(), Changes: fsservice.Changes,
		Listener: simtime.Listen(s.T, h.addr), Dial: simtime.Dialer(s.T), Log: silent, Metrics: h.metrics,
		Fatal: func(why string) { panic(why) }, PageMemory: 256 << 10, StoreDir: "/store",
		StoreFS: errorfs.Wrap(h.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if f := s.onDisk.Load(); f != nil {
				(*f)(op)
			}
			return nil
		})),
	}
}

func (s *site) start(h *host) {
	s.Helper()
	var n *replica.Node
	var err error
	o := s.options(h)
	if o.Keys != nil {
		n, err = replica.Open(o)
	} else {
		self := wire.Principal{Role: wire.RoleClient, ID: uint32(epoch.Joiner(h.join.Public()).ID)}
		o.Keys, err = replica.JoinKeyring(o.Cluster, auth.Identity{Cluster: s.first.ID, Principal: self, Key: h.join})
	}
	s.must(err)
	h.node.Store(n)
	h.joining.Store(&observe.Status{Epoch: &observe.EpochStatus{Joining: new(observe.Joining)}})
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if n == nil {
			n, err = replica.Join(ctx, replica.JoinOptions{
				Options: o, ID: h.id, Progress: func(status observe.Status) { h.joining.Store(&status) },
				Offer: func(ctx context.Context, c *client.Client) { _ = h.offer(ctx, c) }, // refused after a restart
			})
			h.node.Store(n)
		}
		if err == nil {
			err = n.Run(ctx)
		}
	})
	h.stop = func() error {
		cancel()
		running.Wait()
		h.node.Store(nil)
		return err
	}
}

func (s *site) keyring(id auth.Identity) *auth.Keyring {
	keys, err := s.first.Keyring(id)
	s.must(err)
	return keys
}

func (s *site) dial(cluster *config.Cluster, keys *auth.Keyring) *client.Client {
	c, err := client.DialWith(cluster, keys, client.DialOptions{Log: silent, Network: simtime.Dialer(s.T)})
	s.must(err)
	return c
}

func (s *site) startAll() {
	s.user, s.operator = s.dial(s.first, s.keyring(s.userKey)), s.dial(s.first, s.keyring(s.operatorKey))
	for _, h := range s.members {
		s.start(h)
	}
}

func (s *site) stopAll() {
	s.user.Close()
	s.operator.Close()
	for _, h := range s.hosts {
		if err := h.stop(); err != nil && !errors.Is(err, replica.ErrRetired) && !errors.Is(err, context.Canceled) {
			s.Errorf("replica %d: %v", h.id, err)
		}
	}
}

func (s *site) asFrontEnd(h *host, do func(*client.Client)) {
	n := h.node.Load()
	keys, err := h.rekey(n.Cluster())
	s.must(err)
	c := s.dial(n.Cluster(), keys)
	defer c.Close()
	s.must(transport.Join(n.Transport(), c.Transport()))
	do(c)
}

func (s *site) ledger() *epoch.Ledger {
	l, err := fsservice.ReadLedger(s.Context(), s.operator)
	s.must(err)
	return l
}

// plan proposes the next members, and makes the offers of those that stay and run.
func (s *site) plan(next ...*host) {
	l, by := s.ledger(), epoch.Operators(s.first.Clients)[0]
	plan := l.Draft(s.operator.Cluster(), by, s.first.Clients)
	old := plan.Replicas
	plan.Replicas = nil
	for i, h := range next {
		if slices.Contains(s.members, h) {
			plan.Replicas = append(plan.Replicas, old[i])
		} else {
			plan.Replicas = append(plan.Replicas, epoch.Replica{Peer: h.addr, Key: h.join.Public(), New: true})
		}
	}
	s.must(fsservice.ApplyEpochs(s.Context(), s.operator, &epoch.Command{Propose: l.Propose(plan, by, s.keyring(s.operatorKey))}))
	for _, h := range next {
		if h.node.Load() != nil {
			s.asFrontEnd(h, func(c *client.Client) { s.must(h.offer(s.Context(), c)) })
		}
	}
	s.members = slices.Clone(next)
}

// order carries out the plan, and waits until the members that made an offer are in its epoch.
func (s *site) order() {
	s.Helper()
	s.await("the offers", func() bool { _, err := s.ledger().Next(); return err == nil })
	l := s.ledger()
	order, err := l.Next()
	s.must(err)
	s.must(fsservice.ApplyEpochs(s.Context(), s.operator, &epoch.Command{Order: order.Sign(s.keyring(s.operatorKey))}))
	for i, h := range s.members {
		if l.Offers[i] != nil {
			s.await(fmt.Sprintf("replica %d to enter epoch %d", i, order.Epoch), func() bool {
				n := h.node.Load()
				return n != nil && n.Cluster().Epoch.Number == order.Epoch
			})
		}
	}
}

// change starts the newcomers among the next members, and takes the group there.
func (s *site) change(next ...*host) {
	s.Helper()
	for _, h := range next {
		if !slices.Contains(s.members, h) {
			s.start(h)
		}
	}
	s.plan(next...)
	s.order()
}

func (s *site) status(h *host) observe.Status {
	s.Helper()
	status, err := h.node.Load().Status(s.Context())
	s.must(err)
	return status
}

func (s *site) call(c *client.Client, args fsstate.Args) (fsstate.Result, error) {
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second)
	defer cancel()
	reply, err := c.Invoke(ctx, fsstate.EncodeOp(&fsstate.Op{Args: args}), args.Kind().ReadOnly())
	if err != nil {
		return nil, fmt.Errorf("%T: %w", args, err)
	}
	r, err := fsstate.DecodeResult(args.Kind(), reply)
	if err == nil && r.Code() != fsstate.OK {
		err = fmt.Errorf("%T: status %d", args, r.Code())
	}
	return r, err
}

const siteFileBytes = 32 << 10

func siteContent(file int64) []byte {
	b := make([]byte, siteFileBytes)
	for at := 0; at < len(b); at += 4096 {
		copy(b[at:], fmt.Sprint(file, at))
	}
	return b
}

func (s *site) writeFile() error {
	file := s.written.Load()
	r, err := s.call(s.user, &fsstate.Resolve{Path: "/"})
	if err == nil {
		r, err = s.call(s.user, &fsstate.Create{Dir: r.(*fsstate.LookupResult).Object, Name: fmt.Sprint(file)})
	}
	if err == nil {
		_, err = s.call(s.user, &fsstate.Write{Object: r.(*fsstate.CreateResult).Object, Data: siteContent(file)})
	}
	if err == nil {
		s.written.Add(1)
	}
	return err
}

func (s *site) write(files int) {
	s.Helper()
	for range files {
		s.must(s.writeFile())
	}
}

// whileWriting returns the longest time that a file took during do.
func (s *site) whileWriting(do func()) (longest time.Duration) {
	var done atomic.Bool
	var writing sync.WaitGroup
	defer writing.Wait()
	defer done.Store(true)
	writing.Go(func() {
		for !done.Load() {
			began := time.Now()
			if err := s.writeFile(); err != nil {
				s.Error(err)
				return
			}
			longest = max(longest, time.Since(began))
		}
	})
	do()
	return
}

// verify checks that the group has all files, and that all members vote, undamaged and with one
// state.
func (s *site) verify() {
	s.Helper()
	s.write(1)
	root, err := s.call(s.user, &fsstate.Resolve{Path: "/"})
	s.must(err)
	for file := range s.written.Load() {
		r, err := s.call(s.user, &fsstate.Lookup{Dir: root.(*fsstate.LookupResult).Object, Name: fmt.Sprint(file)})
		s.must(err)
		r, err = s.call(s.user, &fsstate.Read{Object: r.(*fsstate.LookupResult).Object, Count: siteFileBytes})
		s.must(err)
		if !bytes.Equal(r.(*fsstate.ReadResult).Data, siteContent(file)) {
			s.Fatalf("file %d has changed", file)
		}
	}
	for _, h := range s.members {
		s.await(fmt.Sprintf("replica %d to vote with the state of replica 0", h.id), func() bool {
			got, want := s.status(h), s.status(s.members[0])
			return got.Root != "" && got.Root == want.Root && got.Epoch.Number == want.Epoch.Number && !got.Epoch.Ending && !got.InDoubt
		})
		if got := s.status(h); len(got.Damage) > 0 || slices.ContainsFunc(got.Suspicions, observe.Suspicion.Grave) {
			s.Fatalf("replica %d reports the damage %q, and suspects %+v", h.id, got.Damage, got.Suspicions)
		}
	}
}

// cutPower ends a host's process, and keeps only what it has synced.
func (h *host) cutPower() {
	left := h.disk.CrashClone(vfs.CrashCloneCfg{})
	_ = h.stop()
	h.disk = left
}
