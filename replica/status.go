package replica

import (
	"context"
	"encoding/hex"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// Status reports the node's status. The root is hashed on the caller's goroutine, not on the loop.
// It waits for the loop no longer than observe.StallMax: a node that hangs says so, and leaves out
// what only the loop and the disk know.
func (n *Node) Status(ctx context.Context) (observe.Status, error) {
	if !n.replayed.Load() { // the loop is replaying its log
		return n.loading.Status(n.self, string(n.cluster.Durability)), nil
	}
	stall := n.stall()
	if stall.Hangs() {
		return n.hungStatus(stall)
	}
	asking, cancel := context.WithTimeout(ctx, observe.StallMax)
	defer cancel()
	var s observe.Status
	e, state := n.snapshotIf(asking, func(e *epochNode) bool {
		info := e.driver.core.Info()
		n.observer.Look(e.driver.core)
		s = e.coreStatus(&info)
		s.Active, s.Muted = info.Active, e.driver.leases.muted()
		if s.Fetching = e.driver.core.LacksState(); !s.Fetching {
			s.Epoch.Ending = n.service.Ending() != nil
		}
		return !s.Fetching
	})
	switch {
	case e != nil:
		s.Stall = stall
		e.completeStatus(&s, state)
		return s, nil
	case ctx.Err() != nil:
		return observe.Status{}, errNoStatus
	}
	stall = n.stall()
	stall.LoopMs = max(stall.LoopMs, observe.StallMax.Milliseconds()) // it may have turned, but not to this call
	return n.hungStatus(stall)
}

var errNoStatus = errors.New("asking the replica for its status: it does not answer, or is stopping")

// hungStatus is the status as of the loop's last turn. Active stays false, so that programs which
// know no Stall do not count the replica either.
func (n *Node) hungStatus(stall observe.Stall) (observe.Status, error) {
	select {
	case <-n.done:
		return observe.Status{}, errNoStatus
	default:
	}
	e := n.epoch()
	s := e.coreStatus(n.info.Load())
	s.Stall = stall
	e.completeStatus(&s, nil)
	return s, nil
}

func (e *epochNode) coreStatus(info *pbft.Info) observe.Status {
	s := e.baseStatus(e.cluster.Epoch.Number)
	s.View, s.Primary = uint64(info.View), uint32(info.Primary)
	s.Executed, s.Committed, s.Stable = uint64(info.Executed), uint64(info.Committed), uint64(info.Stable.Seq)
	s.InDoubt, s.DoubtUntil = info.Doubt, uint64(info.Until)
	if e.disk.genesisLoss != "" && s.InDoubt && s.DoubtUntil == 0 { // the others may lack the file, too
		s.Damage = append(s.Damage, e.disk.genesisLoss)
	}
	return s
}

// completeStatus adds what needs no turn of the loop. It releases state, which may be nil.
func (e *epochNode) completeStatus(s *observe.Status, state Snapshot) {
	peers := e.net.links.Stats().Peers
	s.Gateways, s.Releases = e.gateways(peers), clientReleases(peers)
	s.LostGateways = lostGateways(peers)
	if state != nil {
		root := state.Root()
		if e.options.Describe != nil {
			e.options.Describe(state, s)
		}
		state.Release()
		s.Root = hex.EncodeToString(root[:])
	}
	s.Gateways = limitGateways(s.Gateways)
	if stable := e.info.Load().Stable; stable.Seq != 0 {
		s.Stable, s.StableRoot = uint64(stable.Seq), hex.EncodeToString(stable.Root[:])
	}
	s.Suspicions, s.Rejoin = e.observer.Suspicions(), e.observer.Rejoin()
	s.OtherBeginning = e.origin.Others()
	s.ViewReason = e.observer.ViewReason(s.View)
	s.Disk, s.Keys, s.FeatureLevel = e.disk.diskUse(), e.keys.status(), e.driver.levels.status(e.net.peers)
	for _, id := range e.driver.leases.counted().Holders {
		s.Followers = append(s.Followers, uint32(id))
	}
	for _, p := range peers {
		if time.Since(p.Rival.At) < time.Minute {
			s.SharedKeys = append(s.SharedKeys, observe.SharedKey{Client: p.Peer.ID, Served: p.Rival.Kept, Refused: p.Rival.Refused})
		}
		if p.Connected && p.Peer.Role == wire.RoleReplica {
			s.Peers++
			s.Linked = append(s.Linked, p.Peer.ID)
		}
	}
}

// baseStatus is the part of the status that a newcomer has, too.
func (n *Node) baseStatus(epoch uint64) observe.Status {
	s := observe.Status{
		ID: uint32(n.self), PID: os.Getpid(), Durability: string(n.cluster.Durability), Version: n.options.Version,
		UptimeMs: time.Since(n.started).Milliseconds(), ClockMs: time.Now().UnixMilli(), Epoch: &observe.EpochStatus{Number: epoch},
	}
	for _, d := range n.disk.damage {
		s.Damage = append(s.Damage, d.What)
	}
	return s
}

// gateways lists the linked gateways; never nil. One that was added lately is not in this replica's
// cluster.toml, but tells its address.
func (n *Node) gateways(peers []transport.PeerStats) []observe.Gateway {
	list := []observe.Gateway{}
	for _, p := range peers {
		if !p.Connected || p.Peer.Role != wire.RoleClient {
			continue
		}
		g := observe.Gateway{ID: p.Peer.ID, Host: p.Host.String(), Local: p.Serves.Local, KnowsEpochs: p.Knows != ""}
		g.Liars, g.Stalled = p.Complaint.Liars, p.Complaint.Stalled
		if p.Serves.Addr.IsValid() {
			g.NFS = p.Serves.Addr.String()
		}
		if g.NFS != "" || slices.ContainsFunc(n.cluster.Clients, func(c config.Client) bool { return uint32(c.ID) == g.ID && c.IsGateway() }) {
			list = append(list, g)
		}
	}
	return list
}

// lostGateways lists the gateways whose link has ended. A command or a Go program with a gateway's
// key has no mounts, and is not missed.
func lostGateways(peers []transport.PeerStats) (ids []uint32) {
	for _, p := range peers {
		if p.Peer.Role == wire.RoleClient && p.ServedNFS && !p.Connected {
			ids = append(ids, p.Peer.ID)
		}
	}
	return ids[:min(len(ids), observe.GatewaysMax)]
}

// limitGateways shortens a list to observe.GatewaysMax. Open gateways are the last to go.
func limitGateways(list []observe.Gateway) []observe.Gateway {
	for i := len(list) - 1; i >= 0 && len(list) > observe.GatewaysMax; i-- {
		if !list[i].Open {
			list = slices.Delete(list, i, i+1)
		}
	}
	return list[:min(len(list), observe.GatewaysMax)]
}

func (st *storage) diskUse() *observe.DiskUse {
	if st.store == nil {
		return nil
	}
	u := st.usage()
	recent, longest := st.syncs.get()
	return &observe.DiskUse{
		Bytes: u.Bytes, LogBytes: u.Log, FreeBytes: u.Free, CapacityBytes: u.Capacity, GivenBytes: u.Given, WrittenBytes: u.Written,
		SyncMs: milliseconds(recent), SyncLongestMs: milliseconds(longest),
	}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// Flows returns the messages of recent batches and of the last view change.
func (n *Node) Flows() observe.Flows { return n.observer.Flows() }

// Watch returns a full report.
func (n *Node) Watch(ctx context.Context) (observe.Report, error) {
	s, err := n.Status(ctx)
	if err != nil {
		return observe.Report{}, err
	}
	report := n.observer.Report(s)
	if n.replayed.Load() {
		report.Caches = n.epoch().caches()
	}
	return report, nil
}

func (e *epochNode) caches() (list []observe.CacheUse) {
	for _, c := range e.driver.leases.counted().Caches {
		list = append(list, observe.CacheUse{Client: uint32(c.Client), Hits: c.Hits, Misses: c.Misses, Recalls: c.Recalls})
	}
	return list
}

// State returns a snapshot of the replica's state, which the caller releases. ok is false while the replica starts, stops
// or fetches its state.
func (n *Node) State(ctx context.Context) (_ Snapshot, ok bool) {
	if !n.replayed.Load() { // the loop is busy with its log
		return nil, false
	}
	_, state := n.snapshotIf(ctx, func(e *epochNode) bool { return !e.driver.fetching })
	return state, state != nil
}

// snapshotIf is onLoop that also takes a snapshot if f returns true. The loop may still do so after
// a cancelled call has returned: whichever of the two comes last releases it.
func (n *Node) snapshotIf(ctx context.Context, f func(*epochNode) bool) (*epochNode, Snapshot) {
	var taken atomic.Pointer[Snapshot]
	var abandoned atomic.Bool
	release := func() {
		if state := taken.Swap(nil); state != nil {
			(*state).Release()
		}
	}
	e := n.onLoop(ctx, func(e *epochNode) {
		release() // that of an epoch which has ended during the call
		if f(e) {
			taken.Store(new(n.service.Snapshot()))
		}
		if abandoned.Load() {
			release()
		}
	})
	if state := taken.Load(); e != nil && state != nil {
		return e, *state
	}
	abandoned.Store(true)
	release()
	return e, nil
}

// HoldStore keeps the stored checkpoint readable until done, for a caller that reads a State for long.
func (n *Node) HoldStore() (done func()) { return n.worker.states.Hold(wire.Digest{}) }
