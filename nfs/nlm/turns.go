package nlm

import (
	"context"
	"fmt"

	"bfsd/nfs/internal/order"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// changeQueue is an order.Queue. A front end's Backend is one, so that UNLOCK waits for its writes.
type changeQueue interface {
	Enter(*rpc.Call, order.Claims) *order.Turn
}

// arrived keeps the calls by one process about one file in order (rpc.Program.InOrder). A Linux
// client that is interrupted while it waits for the reply to LOCK sends UNLOCK right after it
// (nlmclnt_lock). In the other order they would leave a lock that nobody releases.
func (s *Server) arrived(rc *rpc.Call) any {
	args := NewArgs(Proc(rc.Proc))
	var l *Lock
	switch a := args.(type) {
	case *LockArgs:
		l = &a.Lock
	case *CancelArgs:
		l = &a.Lock
	case *UnlockArgs:
		l = &a.Lock
	default:
		return nil
	}
	d := xdr.NewDecoder(rc.Args)
	if args.Decode(d); d.Finish() != nil {
		return nil
	}
	var claims order.Claims
	file := order.File(l.FH)
	claims.Create(file.Entry(fmt.Sprintf("/%v/%d/%s", rc.Peer, l.SVID, l.Caller)))
	if _, unlocks := args.(*UnlockArgs); unlocks {
		claims.Unlock(file)
	}
	return s.changes.Enter(rc, claims)
}

// awaitTurn limits the wait of a call by UDP, which has no connection to end it.
func (c *call) awaitTurn() error {
	ctx := c.ctx
	if c.rpc.Datagram {
		timeout, cancel := context.WithTimeout(ctx, c.s.cfg.CallTimeout)
		defer cancel()
		ctx = timeout
	}
	return order.TurnOf(c.rpc).Wait(ctx)
}

// endTurn drops the successors of a call without a reply. The client retransmits all in order.
func (c *call) endTurn() {
	turn := order.TurnOf(c.rpc)
	if c.drop {
		turn.FailSuccessors()
	}
	turn.End()
}
