package rpc

import (
	"context"
	"sync"
	"sync/atomic"

	"bfsd/nfs/internal/bufpool"
)

// idleWorkersMax bounds the workers that are kept waiting for calls.
const idleWorkersMax = 64

// task is a call to be served, or a connection to be read if it has no record.
type task struct {
	conn   *conn
	call   Call
	deny   *denial         // the reason to refuse the call, or nil
	record *bufpool.Buffer // the buffer that call refers to
	cost   grant           // memory reserved for the call
}

// workers are the goroutines that read connections and serve calls. A task never waits for one: if none is idle, another is started.
// Idle workers are kept because their stacks are already large enough for a handler: growing a new one took a sixth of the processor
// time of a GETATTR.
type workers struct {
	idle    chan task // idle workers receive from it
	waiting atomic.Int32
	wg      sync.WaitGroup
	stopped sync.Once
}

// start passes a copy of a task to a worker.
func (s *Server) start(t *task) {
	select {
	case s.workers.idle <- *t:
	default:
		first := *t
		s.workers.wg.Go(func() { s.workers.run(first) })
	}
}

// run does tasks until there are enough idle workers without it.
func (w *workers) run(t task) {
	for more := true; more; {
		if t.record == nil {
			t.conn.run(&t)
		} else {
			t.conn.serve(t.conn.ctx, &t)
		}
		t = task{} // drop the references to the last call while idle
		if w.waiting.Add(1) > idleWorkersMax {
			w.waiting.Add(-1)
			return
		}
		t, more = <-w.idle
		w.waiting.Add(-1)
	}
}

// stop ends the workers. All connections must have ended.
func (w *workers) stop() {
	w.stopped.Do(func() { close(w.idle) })
	w.wg.Wait()
}

// reading is the context of a call that is served by the goroutine which has read it. That saves waking another one, which takes longer
// than most calls. But as soon as the call waits for the context to end, another goroutine reads on.
type reading struct {
	context.Context // the connection's
	conn            *conn
	ends            sync.Once // reading by this goroutine, or the call
}

// Done implements context.Context.
func (r *reading) Done() <-chan struct{} {
	r.ends.Do(func() { r.conn.srv.start(&task{conn: r.conn}) })
	return r.Context.Done()
}

// serveAlone serves a call and reports whether this goroutine still reads the connection.
func (c *conn) serveAlone(t *task) (reads bool) {
	r := &reading{Context: c.ctx, conn: c}
	c.serve(r, t)
	r.ends.Do(func() { reads = true })
	return reads
}
