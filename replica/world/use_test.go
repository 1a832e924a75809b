package world

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"bfsd/replica/client"
	"bfsd/replica/sim"
	"bfsd/replica/wire"
)

const (
	slots = 3 // calls at a time of one client
	keys  = 4
)

// use runs a program on a client's machine until it is enough, and looks at all values then.
func (w *world) use(ctx context.Context, enough <-chan struct{}, i int, rng *rand.Rand) {
	c := w.dial(ctx, i)
	defer c.Close()
	id, pause := wire.ClientID(w.keys[len(w.hosts)+i].Self().ID), span(rng, 100*time.Millisecond, time.Second)
	if i == 0 {
		for b := range w.ballast {
			w.call(ctx, c, sim.Operation{Client: id, Op: append(fmt.Appendf(nil, "s b%d ", b), bytes.Repeat([]byte{'a' + byte(b%26)}, 10_000)...)})
		}
	}
	var all sync.WaitGroup
	for s := range wire.Slot(slots) {
		own := rand.New(rand.NewPCG(rng.Uint64(), 2))
		all.Go(func() {
			for n, hurry := 0, 0; ; n++ {
				wait, stirred := time.Duration(own.ExpFloat64()*float64(pause)), w.nextStir()
				if hurry > 0 {
					hurry--
					wait, stirred = span(own, 100*time.Microsecond, 100*time.Millisecond), nil
				}
				select {
				case <-enough:
					return
				case <-stirred:
					hurry = own.IntN(4)
					continue
				case <-time.After(wait):
				}
				op, readOnly := w.operation(own, fmt.Sprintf("%d.%d.%d", id, s, n))
				w.call(ctx, c, sim.Operation{Client: id, Slot: s, Op: op, ReadOnly: readOnly})
			}
		})
	}
	all.Wait()
	for k := range keys {
		w.call(ctx, c, sim.Operation{Client: id, Op: fmt.Appendf(nil, "g k%d", k)})
	}
}

// dial makes a client on its machine.
func (w *world) dial(ctx context.Context, i int) *client.Client {
	ring := w.keys[len(w.hosts)+i]
	c, err := client.DialToServe(w.cluster, ring, w.log(ctx, ring.Self()), w.users[i].dialer(w.users[i]))
	if err != nil {
		w.crash(fmt.Sprintf("client %d does not start: %v", i, err))
	}
	return c
}

// serveClient runs the replicas and one client until the returned function is called.
func (w *world) serveClient() (ctx context.Context, c *client.Client, end func()) {
	ctx, stop := w.serve()
	c = w.dial(ctx, 0)
	return ctx, c, func() {
		c.Close()
		stop()
	}
}

// operation draws an operation of sim's key-value store. Large writes take other ways through client and
// replicas, and soon fill a log file.
func (w *world) operation(rng *rand.Rand, value string) (op []byte, readOnly bool) {
	key := rng.IntN(keys)
	if rng.IntN(2) == 0 {
		return fmt.Appendf(nil, "g k%d", key), rng.IntN(4) > 0
	}
	op = fmt.Appendf(nil, "s k%d %s", key, value)
	if rng.IntN(w.large) == 0 {
		op = append(op, bytes.Repeat([]byte("."), int(span(rng, 100, 100_000)))...)
	}
	return op, false
}

// call invokes an operation and adds it to the history.
func (w *world) call(ctx context.Context, c *client.Client, o sim.Operation) {
	tick := func() int64 {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.order++
		return w.order
	}
	began := time.Now()
	o.Invoked = tick()
	// With labels, whatever they say, the end of a large operation goes to the store's blocks, as a file's pages do.
	outcome, err := c.Call(ctx, client.Operation{Op: o.Op, ReadOnly: o.ReadOnly, Labels: make([]byte, len(o.Op)/wire.PageSize*wire.LabelSize)})
	o.Returned, o.Result, o.Done = tick(), outcome.Result, err == nil
	if err != nil && ctx.Err() == nil {
		w.failf("client %d: %.40q: %v", o.Client, o.Op, err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history = append(w.history, o)
	if !w.calm.IsZero() {
		if began.Before(w.calm) {
			began = w.calm
		}
		w.slowest = max(w.slowest, time.Since(began))
	}
}
