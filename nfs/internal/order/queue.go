// Package order makes a front end's conflicting changes execute in their order of arrival. A soft
// mount gives up on a call without telling the server, and the program tries again. Calls run
// concurrently, so the abandoned one could otherwise execute last, and undo a confirmed change.
//
// Each call takes range locks when it arrives (claim.go), and waits for them only behind earlier
// calls, so waits cannot deadlock. Reads take none. A WRITE that the client has swapped also waits
// for a later one, until a timer ends (swapped.go). The package knows no files and no replicas.
//
// Start reading at Queue.Enter.
package order

import (
	"container/list"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/nfs/rpc"
)

// overdue is the age from which a mount may have given up on a call: the unit of its option timeo.
const overdue = 100 * time.Millisecond

// Queue has the changes in progress. The zero value is empty. rpc.Limits bounds its size.
type Queue struct {
	// Barrier, unless nil, waits for the changes that have ended without a result (nfs.BarrierBackend).
	Barrier func(context.Context) error

	writes pipelines

	mu      sync.Mutex
	entered uint64               // turns so far
	turns   list.List            // of *Turn, oldest first
	held    map[Object][]holding // oldest first; no list is empty

	refusals map[rightKey]refusal
}

type holding struct {
	claim
	turn *Turn
}

// Turn is a call's place in a queue. The methods of a nil Turn do nothing.
type Turn struct {
	queue   *Queue
	number  uint64
	machine netip.Addr
	arrived time.Time
	claims  []claim
	write   *pendingWrite // nil if the call has none, or it has ended
	element *list.Element
	ended   chan struct{} // nil until blocker returns this turn; set under Queue.mu
	failed  atomic.Bool   // see FailSuccessors
	waited  bool          // for another call, and has made no change since

	afterwards func()
}

// Enter gives a call its turn, or nil if it claims nothing. It does not block, so that
// rpc.Program.InOrder can call it. The caller must End the turn.
func (q *Queue) Enter(call *rpc.Call, claims Claims) *Turn {
	all := claims.of(call)
	if len(all) == 0 {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.held == nil {
		q.held = make(map[Object][]holding)
	}
	q.entered++
	t := &Turn{queue: q, number: q.entered, machine: machineOf(call), arrived: time.Now(), claims: all}
	t.element = q.turns.PushBack(t)
	if claims.write != nil {
		t.write = claims.write
		q.writes.enter(t.write, userOf(call))
	}
	for _, c := range all {
		if c.mode == exclusive || c.mode == shared {
			q.held[c.object] = append(q.held[c.object], holding{c, t})
		}
	}
	return t
}

// TurnOf returns the turn in call.Place, or nil.
func TurnOf(call *rpc.Call) *Turn {
	t, _ := call.Place.(*Turn)
	return t
}

// Wait returns when the earlier calls that conflict with this one have ended. The caller must
// hold nothing that those calls may need.
func (t *Turn) Wait(ctx context.Context) error {
	if t == nil {
		return nil
	}
	for _, c := range t.claims {
		if err := t.wait(ctx, c); err != nil {
			return err
		}
	}
	if t.failed.Load() {
		return errors.New("the outcome of an earlier call is unknown")
	}
	if t.queue.Barrier == nil {
		return nil
	}
	return t.queue.Barrier(ctx)
}

// WaitFor is Wait for a file that the call has found by its name, and is about to truncate.
func (t *Turn) WaitFor(ctx context.Context, file Object) error {
	if t == nil {
		return nil
	}
	return t.wait(ctx, whole(file, exclusive))
}

// wait looks again after each call, because a cancelled one ends before its predecessors.
func (t *Turn) wait(ctx context.Context, c claim) error {
	for before := t.blocker(c); before != nil; before = t.blocker(c) {
		t.waited = true
		select {
		case <-before.ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// blocker returns the latest earlier turn for which a claim must wait, or nil.
func (t *Turn) blocker(c claim) *Turn {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	for _, h := range slices.Backward(t.queue.held[c.object]) {
		switch {
		case h.turn.number >= t.number:
		case h.last < c.first || c.last < h.first:
		case c.mode == shared && h.mode == shared:
		case c.mode == afterOverdue && !t.findsOverdue(h.turn):
		case c.mode == afterOwn && h.turn.machine != t.machine:
		default:
			if h.turn.ended == nil {
				h.turn.ended = make(chan struct{})
			}
			return h.turn
		}
	}
	return nil
}

func (t *Turn) findsOverdue(other *Turn) bool { return t.arrived.Sub(other.arrived) >= overdue }

// BehindOverdue reports whether any change is in progress whose caller may have given up before
// this call arrived.
func (t *Turn) BehindOverdue() bool {
	if t == nil {
		return false
	}
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	return t.findsOverdue(t.queue.turns.Front().Value.(*Turn))
}

// FailSuccessors makes Wait fail for the later calls so far that claim the same object as this one's
// first claim. It must precede End.
func (t *Turn) FailSuccessors() {
	if t == nil {
		return
	}
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	for _, h := range t.queue.held[t.claims[0].object] {
		if h.turn.number > t.number {
			h.turn.failed.Store(true)
		}
	}
}

// Afterwards lets End run do, when the claims are released. Without a turn, do runs at once.
// Only the call's own goroutine may use it, and only the last do runs.
func (t *Turn) Afterwards(do func()) {
	if t == nil {
		do()
		return
	}
	t.afterwards = do
}

// End releases the claims.
func (t *Turn) End() {
	if t == nil {
		return
	}
	t.release()
	if t.afterwards != nil {
		t.afterwards()
	}
}

func (t *Turn) release() {
	t.endWrite(nil)
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	q.turns.Remove(t.element)
	for _, c := range t.claims {
		rest := slices.DeleteFunc(q.held[c.object], func(h holding) bool { return h.turn == t })
		if len(rest) == 0 {
			delete(q.held, c.object)
		} else {
			q.held[c.object] = rest
		}
	}
	if t.ended != nil {
		close(t.ended)
	}
}
