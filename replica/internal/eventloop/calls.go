// Package eventloop has what surrounds a replica's event loop: Calls brings functions to it, Queue
// takes slow work from it, and Ticker wakes it. The package does not know what the
// functions do. Start reading at Calls.
package eventloop

import "context"

// Calls passes functions to the event loop. Any other goroutine may post them; the loop must not,
// because it would wait for itself.
type Calls struct {
	calls chan func()
	done  <-chan struct{}
}

// callsMax is how many functions wait before Post blocks.
const callsMax = 16

// NewCalls makes the queue of a loop that closes done when it stops.
func NewCalls(done <-chan struct{}) *Calls {
	return &Calls{calls: make(chan func(), callsMax), done: done}
}

// C delivers the functions. Only the loop receives from it.
func (c *Calls) C() <-chan func() { return c.calls }

// Post queues f for the loop; it gives up when the loop has stopped.
func (c *Calls) Post(f func()) { c.PostUntil(context.Background(), f) }

// PostUntil is Post that also gives up when ctx ends. It reports whether f was queued; a stopping
// loop may still skip it.
func (c *Calls) PostUntil(ctx context.Context, f func()) bool {
	select {
	case c.calls <- f:
		return true
	case <-c.done:
	case <-ctx.Done():
	}
	return false
}

// Do runs f on the loop and waits for it; false when the loop stops or the context ends first.
// After false, f may still run, so the caller must not touch what f sets, not even as a named result.
func (c *Calls) Do(ctx context.Context, f func()) bool {
	ran := make(chan struct{})
	if !c.PostUntil(ctx, func() { f(); close(ran) }) {
		return false
	}
	select {
	case <-ran:
		return true
	case <-c.done:
	case <-ctx.Done():
	}
	return false
}
