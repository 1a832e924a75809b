package replica

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// ErrLevel is wrapped by a Service's errors about a state whose feature level is too new for it.
var ErrLevel = errors.New("the group's feature level is newer than this bfsd")

// levels raises the group to the newest feature level that all replicas support, without an operator. A raise is part of a
// primary's choice, so it has a place in the order, and a release that does not know raises refuses the choice. No raise
// may be ordered while a correct replica might run an earlier release. Nor may a backup veto a raise only because it has
// heard less than the primary, for that would cost a view change. So replicas tell each other their stage (RULES), and
// each enters a stage once all have reached the one before:
//
//	supported  This build supports the level.
//	bound      All support it, and the state is ready for it. This replica's store refuses earlier builds from now on, so nobody can downgrade.
//	agreed     All are bound. Check accepts a raise by the primary.
//	raise      All have agreed, so no backup vetoes: Propose raises the level.
//
// Only choices accepted by a correct replica are executed. It accepts a raise only if all are bound, and correct replicas
// claim that only when it is true. So f faulty replicas can prevent a raise but not force one. A broken link clears what
// was heard on it, so the level rises only while all replicas are connected.
type levels struct {
	service Service
	bound   atomic.Uint32 // level that the store requires; with durability memory, would require

	mu    sync.Mutex
	heard []LevelStages // by replica

	// Owned by the driver's goroutine.
	own     LevelStages
	binding uint32 // level being bound by the store
	looked  int64
	told    int64
	links   int    // number of links that carry RULES
	raised  uint32 // level last logged
}

// LevelStages holds the level that a replica has reached in each stage.
type LevelStages struct{ Supported, Bound, Agreed uint32 }

func (s LevelStages) lowest(o LevelStages) LevelStages {
	return LevelStages{min(s.Supported, o.Supported), min(s.Bound, o.Bound), min(s.Agreed, o.Agreed)}
}

// Next computes a replica's next stages from those of the others. bound is the level that its store requires. bind is
// the level that the store should require, and propose the one to which the replica may raise the level as primary.
func (s LevelStages) Next(others []LevelStages, bound, inForce uint32) (next LevelStages, bind, propose uint32) {
	all := s
	for _, o := range others {
		all = all.lowest(o)
	}
	next = LevelStages{Supported: s.Supported, Bound: min(bound, s.Supported)}
	next.Agreed = max(s.Agreed, min(all.Bound, next.Bound))
	return next, max(all.Supported, inForce), all.Agreed
}

const (
	// levelLook is how often a replica checks the others' stages; levelRepeat is how often it repeats its own even if
	// unchanged.
	levelLook   = 50 * time.Millisecond
	levelRepeat = time.Second
)

func newLevels(d *Driver, c DriverConfig) *levels {
	r := &levels{service: d.service, heard: make([]LevelStages, 3*c.Core.F+1), looked: -int64(time.Hour), told: -int64(time.Hour), binding: c.Required}
	r.bound.Store(c.Required)
	r.own.Supported = cmp.Or(c.Supported, r.service.SupportedLevel())
	return r
}

// hear stores another replica's stages. It runs on the link's reader goroutine.
func (r *levels) hear(m *wire.Rules) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.heard[m.Replica] = LevelStages{m.Supported, m.Bound, m.Agreed}
}

// look advances to the next stage if all others have reached this one. The driver calls it with every tick.
func (r *levels) look(d *Driver) {
	now := d.machine.Now()
	if now-r.looked < int64(levelLook) {
		return
	}
	r.looked = now
	before, inForce := r.own, r.service.FeatureLevel()
	others := make([]LevelStages, 0, len(r.heard))
	links := 0
	r.mu.Lock()
	for i := range r.heard {
		switch id := wire.ReplicaID(i); {
		case id == d.self:
			continue
		case d.machine.Linked(id):
			links++
		default:
			r.heard[i] = LevelStages{}
		}
		others = append(others, r.heard[i])
	}
	r.mu.Unlock()
	next, bind, propose := r.own.Next(others, r.bound.Load(), inForce)
	r.own = next
	ready := r.service.ReadyLevel()
	r.bind(d, min(bind, ready))
	r.service.AllowLevel(min(propose, ready), next.Agreed)
	if inForce != r.raised {
		r.raised = inForce
		d.log.Info("feature level in force", "replica", d.self, "version", inForce, "supported", r.own.Supported)
	}
	if r.own == before && links <= r.links && now-r.told < int64(levelRepeat) {
		r.links = links
		return
	}
	r.told, r.links = now, links
	m := &wire.Rules{Replica: d.self, Supported: r.own.Supported, Bound: r.own.Bound, Agreed: r.own.Agreed}
	for i := range r.heard {
		if id := wire.ReplicaID(i); id != d.self && d.machine.Linked(id) {
			d.machine.Send(id.Principal(), m)
		}
	}
}

// bind makes the store refuse builds that do not support a level. Every build supports level 1.
func (r *levels) bind(d *Driver, version uint32) {
	if version <= max(r.binding, 1) {
		return
	}
	r.binding = version
	d.machine.Require(version, func() { r.bound.Store(version) })
}

// checkSupported stops a replica whose build does not support a raise that the group ordered. That takes a downgrade together
// with the removal of its store.
func (r *levels) checkSupported(d *Driver, choice []byte) bool {
	if r.service.ChoiceLevel(choice) <= r.own.Supported {
		return true
	}
	d.machine.Outdated()
	return false
}

func (r *levels) status(peers []wire.Principal) *observe.LevelStatus {
	s := &observe.LevelStatus{InForce: r.service.FeatureLevel(), Supported: r.service.SupportedLevel()}
	if s.Supported <= s.InForce {
		return s
	}
	s.Held = r.service.ReadyLevel() < s.Supported
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range peers {
		if r.heard[p.ID].Supported <= s.InForce {
			s.Awaited = append(s.Awaited, p.ID)
		}
	}
	return s
}
