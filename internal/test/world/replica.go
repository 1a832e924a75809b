package world

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/server"
	"bfsd/replica"
	"bfsd/replica/epoch"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// StoreDir is the place of a replica's store on its disk.
const StoreDir = "/store"

// Replica is the machine of a replica or a newcomer.
type Replica struct {
	*Member
	ID                      wire.ReplicaID
	PageMemory              uint64        // see replica.Options
	KeyFile, PassphraseFile string        // the flags of bfsd replica
	Planned                 epoch.Replica // a newcomer's entry in a plan
	Skew                    atomic.Int64  // of its clock, in nanoseconds
}

func (w *World) addReplica(id wire.ReplicaID, ip, dir string) *Replica {
	r := &Replica{Member: w.addMember(fmt.Sprint("replica ", id), ip, dir), ID: id}
	r.serve = r.serveFiles
	if w.Options.Service != nil {
		r.serve = r.serveBare
	}
	w.equip(r)
	return r
}

// serveFiles does what bfsd replica does.
func (r *Replica) serveFiles(p *process) error {
	o := r.options(p)
	keys, err := clusterdir.ReadReplicaKeys(o.Cluster, r.ID, r.Dir, cmp.Or(r.KeyFile, filepath.Join(r.Dir, "key")), r.PassphraseFile)
	if err != nil {
		return err
	}
	return server.Replica(p.ctx, server.ReplicaOptions{
		Options: o, Keys: keys, Dir: r.Dir, Clock: r.now, Simulation: simulation{r, p},
		VotedFiles: []string{clusterdir.Voted(r.Dir)},
		Empty:      func() {}, Restart: func(error) error { return errRestart },
	})
}

func (r *Replica) now() time.Time { return time.Now().Add(time.Duration(r.Skew.Load())) }

// simulation implements server.Simulation.
type simulation struct {
	r *Replica
	p *process
}

func (s simulation) Adjust(o *replica.Options) {
	o.StoreDir, o.StoreFS, o.PageMemory = StoreDir, s.p.disk, s.r.PageMemory
	if o.Service == nil { // for replica.GuardChain, which only needs the store
		return
	}
	o.Genesis = filepath.Join(s.r.w.Dir, "genesis")
	o.Fatal = func(reason string) { s.r.fatal(s.p, reason) }
	if edit := s.r.w.Options.Node; edit != nil {
		edit(s.r, o)
	}
	s.p.service.Store(o.Service)
}

func (s simulation) Opened(n *replica.Node) {
	s.p.node.Store(n)
	s.p.ready.Store(!s.p.dead.Load())
}

func (s simulation) DiskSize() uint64 { return s.r.Disk.State().Free }

func (r *Replica) serveBare(p *process) error {
	n, err := r.openBare(p)
	if err != nil {
		return err
	}
	simulation{r, p}.Opened(n)
	return n.Run(p.ctx)
}

// Open opens the node of a stopped replica in a world with a Service. It is not the replica's Node:
// the caller runs or closes it.
func (r *Replica) Open() (*replica.Node, error) { return r.openBare(r.newProcess(newRun())) }

func (r *Replica) openBare(p *process) (*replica.Node, error) {
	s := r.options(p)
	keys, err := s.Cluster.Keyring(r.w.Identities[r.ID])
	if err != nil {
		return nil, err
	}
	l, err := s.Listen(p.ctx, "peers", s.Cluster.Replicas[r.ID].Peer)
	if err != nil {
		return nil, err
	}
	o := replica.Options{
		Cluster: s.Cluster, Keys: keys, Service: r.w.Options.Service(), Listener: l, Dial: s.Dial,
		Log: s.Log, Metrics: s.Metrics, Clock: r.now, Stop: p.ctx.Done(),
	}
	simulation{r, p}.Adjust(&o)
	n, err := replica.Open(o)
	if err != nil {
		l.Close()
	}
	return n, err
}

// Node returns nil unless the replica runs and has opened its node.
func (r *Replica) Node() *replica.Node {
	if !r.Running() {
		return nil
	}
	return r.process().node.Load()
}

// Service returns that of the last process, or nil if it has none yet.
func (r *Replica) Service() replica.Service {
	s, _ := r.process().service.Load().(replica.Service)
	return s
}

// Status returns the node's status, or the zero value if no node answers.
func (r *Replica) Status() observe.Status {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	if n := r.Node(); n != nil {
		if s, err := n.Status(ctx); err == nil {
			return s
		}
	}
	return observe.Status{}
}
