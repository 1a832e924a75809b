package world

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Options name what differs from a user's cluster.
type Options struct {
	Seed     uint64 // of the hardware; 0: BFSD_SEED, or 1
	Replicas int    // 0: four

	Gateways  []string // nil: a and b
	Clients   []string // gateways' keys with which no gateway runs; nil: user
	Backups   []string // nil: backup
	Operators []string // nil: operator

	Cluster func(*config.Cluster) // edits cluster.toml, after the file system has aged
	Empty   bool                  // the file system is new, not aged
	Crowded bool                  // the aged file system also has CrowdedDir
	Even    bool                  // all lines take 1 ms and carry any amount; disks take no time
	Stopped bool                  // the test starts the members

	// Service makes the replicas bare nodes of the library, with that service. The world is then
	// empty, and has no gateways, epochs or key files.
	Service func() replica.Service
	// Node edits the options of each node, last of all.
	Node func(*Replica, *replica.Options)
}

// World is a cluster with its machines. Only the test's goroutine may change the fields, and call
// methods that can end the test. A member reads the fields when it starts.
type World struct {
	T       testing.TB
	Options Options
	Net     *simnet.Network

	Dir        string          // as bfsd init leaves it
	Cluster    *config.Cluster // of the first epoch
	Identities []auth.Identity // of the replicas, gateways, clients, backups and operators
	Replicas   []*Replica      // of the current epoch
	Gateways   []*Gateway
	Desk       *simnet.Machine   // on which clients and operators run
	Machines   []*simnet.Machine // all
	Narrow     *Replica          // has the narrow link; nil in an even world
	NarrowRate float64           // of that link, in bytes per second

	Aged map[string]Directory // the directories in the root at the start
	Home string               // the directory that Member.Mount mounts; "": the root

	rng     *rand.Rand
	trace   trace
	members []*Member // all that have existed
	clients map[wire.Principal]*client.Client
}

// Run runs a test with a world in simulated time.
func Run(t *testing.T, o Options, test func(*testing.T, *World)) {
	t.Helper()
	var aged *image
	if o.complete(t); !o.Empty {
		aged = agedImage(t, o)
	}
	dog := watch(t.Name())
	defer dog.stop()
	synctest.Test(t, func(t *testing.T) {
		if aged != nil {
			time.Sleep(time.Until(aged.stopped))
		}
		dog.feed(t)
		test(t, newWorld(t, o, aged))
	})
}

// New makes an empty world that ends with the test. Benchmarks call it in real time.
func New(t testing.TB, o Options) *World {
	t.Helper()
	o.complete(t)
	return newWorld(t, o, nil)
}

func newWorld(t testing.TB, o Options, aged *image) *World {
	t.Helper()
	w := &World{T: t, Options: o, Net: simnet.New(), Dir: t.TempDir(), clients: map[wire.Principal]*client.Client{}}
	w.rng, w.trace.began = rand.New(rand.NewPCG(o.Seed, 0x77)), time.Now()
	t.Cleanup(w.end)
	w.found(aged)
	w.Desk = w.addMachine("192.0.2.100")
	for i, r := range w.Cluster.Replicas {
		w.Replicas = append(w.Replicas, w.addReplica(r.ID, host(1+i), clusterdir.Replica(w.Dir, r.ID)))
		if aged != nil {
			w.Replicas[i].Disk.Set(func(s *crashdisk.State) { s.Content = aged.disk(i) })
		}
	}
	for _, name := range o.Gateways {
		w.Gateways = append(w.Gateways, w.AddGateway(w.Identity(name)))
	}
	w.narrowOneLink()
	if !o.Stopped {
		w.Start()
	}
	return w
}

func (o *Options) complete(t testing.TB) {
	if o.Seed == 0 {
		o.Seed = tier.Seed(t, 1)
	}
	o.Replicas = cmp.Or(o.Replicas, 4)
	if o.Service != nil {
		o.Empty, o.Gateways = true, []string{}
	}
	for names, usual := range map[*[]string][]string{&o.Gateways: {"a", "b"}, &o.Clients: {"user"}, &o.Backups: {"backup"}, &o.Operators: {"operator"}} {
		if *names == nil {
			*names = usual
		}
	}
}

func host(number int) string { return fmt.Sprint("192.0.2.", number) }

// found does what bfsd init does.
func (w *World) found(aged *image) {
	if aged != nil {
		w.Must(aged.restore(w))
	} else {
		w.Must(w.generate())
	}
	if edit := w.Options.Cluster; edit != nil {
		edit(w.Cluster)
	}
	if aged != nil && w.Cluster.Durability == config.Memory {
		w.T.Fatal("an aged file system needs disks: set Options.Empty")
	}
	if w.Options.Service == nil {
		w.Must(clusterdir.Write(w.Dir, w.Cluster, w.Identities, nil, nil))
	}
}

func (w *World) generate() (err error) {
	o := w.Options
	plan := clusterdir.Plan{Port: peerPort, Gateways: slices.Concat(o.Gateways, o.Clients), Backups: o.Backups, Operators: o.Operators}
	for i := range o.Replicas {
		plan.Hosts = append(plan.Hosts, host(1+i))
	}
	first := plan.Options(config.DefaultLimits())
	if o.Service != nil {
		first.FeatureLevel, first.Exports = 0, nil
	}
	w.Cluster, w.Identities, err = config.Generate(first)
	return err
}

// Config returns the path of cluster.toml.
func (w *World) Config() string { return filepath.Join(w.Dir, "cluster.toml") }

// Must ends the test after an error.
func (w *World) Must(err error) {
	w.T.Helper()
	kit.Must(w.T, err)
}

// Start starts the replicas together, and then the gateways. None of them may run.
func (w *World) Start() {
	w.T.Helper()
	for _, r := range w.Replicas {
		r.Launch()
	}
	for _, r := range w.Replicas {
		w.Must(r.awaitReady())
	}
	for _, g := range w.Gateways {
		w.Must(g.Start())
	}
}

// Stop stops all members together. The test fails for each error that Member.Wait has not returned.
func (w *World) Stop() {
	var all sync.WaitGroup
	for _, m := range w.members {
		all.Go(func() {
			if err := m.Stop(); err != nil {
				w.T.Errorf("%s has ended: %v", m.Name, err)
			}
		})
	}
	all.Wait()
}

func (w *World) end() {
	for _, c := range w.clients {
		c.Close()
	}
	w.Stop()
	for _, m := range w.members {
		kit.MustNotDiverge(w.T, m.Name, m.Log())
	}
	if w.T.Failed() || *showTrace {
		w.T.Logf("the world of seed %d:\n%s", w.Options.Seed, w.trace.String())
	}
}
