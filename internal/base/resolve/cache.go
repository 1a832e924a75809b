package resolve

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

const (
	// lookupTimeout is only a backstop. The system's resolver gives up by resolv.conf, which by
	// default allows 5 s for each server, attempt and search domain.
	lookupTimeout = time.Minute
	// freshFor is how long a result is used without a new look-up.
	freshFor = time.Second
	// grace is how long callers wait for a look-up if there is an earlier result. A sound name
	// server answers within it, so a machine that has moved is found at the first attempt.
	grace = 100 * time.Millisecond
)

// cache runs look-ups of one kind, and remembers every name that it was asked for. Names come from
// the configuration and from signed plans, so there are few.
type cache[T any] struct {
	ctx    context.Context // ends all look-ups
	lookup func(ctx context.Context, host string) (T, error)

	mu      sync.Mutex
	entries map[string]entry[T]
}

// entry is what is known of a name.
type entry[T any] struct {
	value T
	valid bool // value is the last good answer, and no later one said that the name is gone

	err   error         // of the last look-up
	took  time.Duration // likewise
	ended time.Time     // likewise; zero before the first has ended

	running chan struct{} // closed when the look-up in flight ends; nil if there is none
	began   time.Time     // of that look-up
}

func newCache[T any](ctx context.Context, lookup func(context.Context, string) (T, error)) *cache[T] {
	return &cache[T]{ctx: ctx, lookup: lookup, entries: map[string]entry[T]{}}
}

// get returns the last good answer, or an *Error.
func (c *cache[T]) get(ctx context.Context, host string) (value T, err error) {
	c.refresh(host).wait(ctx)
	e := c.known(host)
	switch {
	case e.valid:
		return e.value, nil
	case e.err != nil:
		return value, &Error{Host: host, Took: e.took, Err: e.err}
	}
	return value, &Error{Host: host, Took: time.Since(e.began), Err: ctx.Err()}
}

func (c *cache[T]) known(host string) entry[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries[host]
}

// refresh is known, but first starts a look-up unless one runs or has just ended.
func (c *cache[T]) refresh(host string) entry[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[host]
	if e.running == nil && time.Since(e.ended) >= freshFor {
		e.running, e.began = make(chan struct{}), time.Now()
		c.entries[host] = e
		go c.run(host)
	}
	return e
}

func (c *cache[T]) run(host string) {
	ctx, cancel := context.WithTimeout(c.ctx, lookupTimeout)
	defer cancel()
	value, err := c.lookup(ctx, host)

	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[host]
	switch {
	case err == nil:
		e.value, e.valid = value, true
	case isNotFound(err):
		e.valid = false // another machine may get the address, as in Kubernetes
	}
	e.err, e.took, e.ended = err, time.Since(e.began), time.Now()
	close(e.running)
	e.running = nil
	c.entries[host] = e
}

func isNotFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}

// wait waits for the look-up in flight: to its end if it is the first, and else for the rest of its
// grace.
func (e entry[T]) wait(ctx context.Context) {
	if e.running == nil {
		return
	}
	var enough <-chan time.Time
	if !e.ended.IsZero() {
		enough = time.After(grace - time.Since(e.began))
	}
	select {
	case <-e.running:
	case <-enough:
	case <-ctx.Done():
	}
}
