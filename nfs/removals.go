package nfs

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// removals tracks REMOVEs of ".nfs…" files in progress, by client. When an open file is removed, a Linux client renames it to
// ".nfs…" and removes that name at close, without letting the closing program wait. The program's next call must find the name
// gone and the link count lower. But calls run concurrently, and a read is faster than an ordered change. Linux's own server
// starts calls in order.
type removals struct {
	count atomic.Int32 // total; mostly 0, which saves taking the mutex

	mu    sync.Mutex
	under map[netip.Addr][]*removal // in order of arrival
}

// removal is a REMOVE in progress. A later call waits for the last one only, so that many of them cost no more.
type removal struct {
	until  time.Time     // waits end here
	served bool          // guarded by removals.mu
	over   chan struct{} // closed when this one and all before it are done or timed out
}

// sillyPrefix is the prefix that clients give the names of removed files that are still open.
const sillyPrefix = ".nfs"

// removalWait bounds the wait for a removal. While the group cannot order changes, it can still serve reads. The time counts from
// the arrival of the removal, not of each waiting call: a program that looks at a thousand files would otherwise wait a thousand
// times.
const removalWait = 2 * time.Second

// intent3 returns the name that a call of version 3 removes, "" if none, and whether it looks at names or attributes.
func intent3(rc *rpc.Call) (removes string, looks bool) {
	switch nfs3.Proc(rc.Proc) {
	case nfs3.ProcRemove:
		var a nfs3.DirOpArgs
		d := xdr.NewDecoder(rc.Args)
		if a.Decode(d); d.Err() == nil {
			return a.Name, false
		}
	case nfs3.ProcGetAttr, nfs3.ProcLookup, nfs3.ProcAccess, nfs3.ProcReadDir, nfs3.ProcReadDirPlus:
		return "", true
	default:
	}
	return "", false
}

func (r *removals) begin(machine netip.Addr) *removal {
	own := &removal{until: time.Now().Add(removalWait), over: make(chan struct{})}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.under == nil {
		r.under = make(map[netip.Addr][]*removal)
	}
	r.under[machine] = append(r.prune(machine), own)
	r.count.Add(1)
	return own
}

func (r *removals) end(machine netip.Addr, own *removal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	own.served = true
	r.prune(machine)
}

// last returns the latest removal in progress of a machine, or nil.
func (r *removals) last(machine netip.Addr) *removal {
	if r.count.Load() == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if under := r.prune(machine); len(under) > 0 {
		return under[len(under)-1]
	}
	return nil
}

// prune drops finished and timed-out removals from the head of a machine's queue and returns the rest.
func (r *removals) prune(machine netip.Addr) []*removal {
	under, now := r.under[machine], time.Now()
	for len(under) > 0 && (under[0].served || !now.Before(under[0].until)) {
		close(under[0].over)
		under[0] = nil
		under = under[1:]
		r.count.Add(-1)
	}
	if len(under) == 0 {
		delete(r.under, machine)
		return nil
	}
	r.under[machine] = under
	return under
}

// await waits for the removal and all before it.
func (r *removal) await(ctx context.Context) {
	ctx, cancel := context.WithDeadline(ctx, r.until)
	defer cancel()
	select {
	case <-r.over:
	case <-ctx.Done():
	}
}
