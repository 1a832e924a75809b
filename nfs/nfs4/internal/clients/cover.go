package clients

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/internal/covers"
	"bfsd/nfs/rpc"
)

// The first lock of the gateway's own machine on a file that nobody contends for becomes a cover
// (fsop/lockcover.go). For fsop.CoverTime its owners then lock and unlock in memory, one owner at a
// time. Whatever else happens first puts the real locks into the table, and goes the usual way.
//
// This file has a cover's life. coveredlock.go has the calls that use or meet one.

// coverAgeMax bounds the use of a cover from before it was asked for, in case the process or its
// machine has stood still. The table keeps it for at least a third of a lease. Clock counts each
// pause as no less than this.
const coverAgeMax = 3 * time.Second

// Clock is nfs.Clock.
type Clock interface {
	Now() int64
	Complete() bool
}

// cover is recorded before it is asked for, so it ends even if the answer is lost. Only a call that
// has the file's turn changes its locks or ends it.
type cover struct {
	client  *client
	file    fsop.Handle
	number  uint16
	call    rpc.Call // for which it is ended
	asked   time.Time
	askedAt int64 // the same by Config.Clock

	granted, exclusive bool
	ending             bool // it may be gone from the table, or have an unknown mode

	owner        fsop.LockOwner // of the locks, if there are any
	all, writing ranges
}

// coverNumber tells a client's covers from those of other processes. Its lock stateids have these
// bytes. With 0 it gets none.
func (cl *client) coverNumber() uint16 {
	if cl.name.Via == "" {
		return 0
	}
	return binary.BigEndian.Uint16(cl.life[:])
}

// ownCover returns the cover of the call's client on a file, or nil. An earlier record of that
// client may have asked for it.
func (c *Call) ownCover(file fsop.Handle) *cover {
	for _, k := range c.reg.covers[file.Ino] {
		if k.client.name == c.session.client.name {
			return k
		}
	}
	return nil
}

// serves reports whether an owner may lock and unlock under a cover, which may be nil.
func (c *Call) serves(k *cover, owner uint32) bool {
	cl := c.session.client
	if k == nil || !k.granted || k.client != cl || k.number != cl.coverNumber() {
		return false
	}
	fresh := c.isFresh(k) // first, because it may release the mutex
	const added = 2       // ranges, by one call
	return fresh && !k.ending && (len(k.all) == 0 || k.owner.SVID == owner) && len(k.all)+len(k.writing)+added <= fsop.CoveredMax
}

// isFresh reports whether the table still has a cover, even if the machine has stood still.
func (c *Call) isFresh(k *cover) bool {
	clock := c.reg.cfg.Clock
	if clock != nil && !clock.Complete() {
		res, result := invoke[*fsop.LockTestResult](c, &fsop.LockTest{Object: k.file, Owner: k.owner, Exclusive: true})
		return result == ErrCovered && res.Holder != nil && res.Holder.Owner.SVID == uint32(k.number)
	}
	if clock != nil {
		return clock.Now()-k.askedAt < int64(coverAgeMax)
	}
	now := time.Now()
	return max(now.Sub(k.asked), now.Round(0).Sub(k.asked).Abs()) < coverAgeMax // only the time of day includes a sleep
}

func (k *cover) allows(exclusive bool) bool { return k.exclusive || !exclusive }

func (k *cover) lock(a *fsop.Lock) {
	k.owner = a.Owner
	k.all.add(a.Range)
	if a.Exclusive {
		k.writing.add(a.Range)
	} else {
		k.writing.remove(a.Range)
	}
}

func (c *Call) newCover(a *fsop.Lock) *cover {
	r, cl := c.reg, c.session.client
	k := &cover{
		client: cl, file: a.Object, number: cl.coverNumber(), owner: a.Owner,
		call: rpc.Call{Cred: c.call.Cred, Peer: c.call.Peer, Origin: c.call.Origin}, asked: time.Now(),
	}
	if r.cfg.Clock != nil {
		k.askedAt = r.cfg.Clock.Now()
	}
	r.covers[a.Object.Ino] = append(r.covers[a.Object.Ino], k)
	return k
}

func (r *Registry) hasCover(k *cover) bool { return slices.Contains(r.covers[k.file.Ino], k) }

// dropCover makes a new list, so callers may range over the old one.
func (r *Registry) dropCover(k *cover) {
	left := slices.DeleteFunc(slices.Clone(r.covers[k.file.Ino]), func(other *cover) bool { return other == k })
	r.covers[k.file.Ino] = left
	if len(left) == 0 {
		delete(r.covers, k.file.Ino)
	}
}

// endInTime ends a cover after fsop.CoverTime, and tries until the table answers or the server closes.
func (r *Registry) endInTime(k *cover) {
	time.AfterFunc(covers.Time, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.ctx.Err() != nil {
			return
		}
		ended := (&Call{reg: r, Ctx: r.ctx}).endCover(k)
		if !ended {
			r.endInTime(k)
		}
	})
}

// endCover is uncover for a caller without the file's turn.
func (c *Call) endCover(k *cover) bool {
	if !c.reg.hasCover(k) {
		return true
	}
	if !c.takeTurn(k.file) {
		return false
	}
	defer c.endTurn(k.file)
	return c.uncover(k)
}

// uncover puts the locks under a cover into the table, and reports whether that has answered. The
// cover may be nil, or have ended.
func (c *Call) uncover(k *cover) bool {
	if k == nil || !c.reg.hasCover(k) {
		return true
	}
	a := &fsop.Uncover{Ino: k.file.Ino, Cover: k.number, Owner: k.owner}
	for i, r := range slices.Concat(k.all, k.writing) {
		a.Locks = append(a.Locks, fsop.CoveredLock{Range: r.span(), Exclusive: i >= len(k.all)})
	}
	k.ending = true
	_, result := ask[fsop.Result](c.Ctx, c.reg, &k.call, a)
	if result == ErrDelay {
		return false
	}
	if result != OK && len(k.all) > 0 {
		k.client.checked = time.Time{} // they may be lost
	}
	c.reg.dropCover(k)
	c.reg.waiters.lookNow()
	return true
}

// endCovers ends the covers that satisfy a condition, and reports whether the table has answered.
func (c *Call) endCovers(of func(*cover) bool) bool {
	for _, k := range slices.Concat(slices.Collect(maps.Values(c.reg.covers))...) {
		if !of(k) {
			continue
		}
		ended := c.endCover(k)
		if !ended {
			return false
		}
	}
	return true
}

// forgetDeadCovers drops the covers that an earlier process has left for a client that unmounts
// without a recovery. If that fails, they end with its lease.
func (c *Call) forgetDeadCovers(id ClientID) {
	cl := c.reg.byLife[id.life()]
	unrecovered := cl == nil || (cl.id == id && cl.reclaims == reclaimsAgain && c.mayUse(cl) && !c.reg.hasState(cl))
	if c.via == "" || c.call.Confined || !unrecovered {
		return
	}
	name := fsop.LockClient{Name: lockClient(id.life()), Via: c.via}
	res, _ := invoke[*fsop.LockHeldResult](c, &fsop.LockHeld{Client: name})
	dead := slices.DeleteFunc(slices.Clone(res.Holdings), func(h fsop.Holding) bool {
		attempt, _, _ := parseMark(h.OH)
		return !h.IsCover() || attempt != uint8(id) || len(c.reg.covers[h.Ino]) > 0
	})
	for some := range slices.Chunk(dead, fsop.LockForgetMax) {
		invoke[*fsop.LockResult](c, &fsop.LockForget{Client: name, Holdings: some})
	}
}

// EndCovers ends all covers, unless ctx ends first. No call may be in progress.
func (r *Registry) EndCovers(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	(&Call{reg: r, Ctx: ctx}).endCovers(func(*cover) bool { return true })
}
