// Package resolve looks up the host names of a cluster, and connects to them. It knows nothing of
// what is spoken there.
//
// While the first name server is off, each look-up takes five seconds or more. That is longer than
// bfsd waits for any answer, and a look-up that is cut short begins at the same server again. So a
// look-up has a deadline of its own, and outlives its callers. A process waits for the first one of
// a name: call [Await] or [WithTimeout] before a deadline starts. After that, the last result
// stands in while a slow look-up runs.
//
// Start with [Host], then read dial.go.
package resolve

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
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
	// slowAfter is the duration from which a look-up is worth reporting.
	slowAfter = time.Second
)

// Lookup asks the name service for a host's addresses.
type Lookup func(ctx context.Context, host string) ([]net.IPAddr, error)

// resolver remembers every name that it was asked for. Names come from the configuration and from
// signed plans, so there are few.
type resolver struct {
	ctx    context.Context // ends all look-ups
	lookup Lookup

	mu    sync.Mutex
	names map[string]*name
}

// name is what is known of a host name. resolver.mu guards it.
type name struct {
	addrs []net.IPAddr // the last good ones; nil if there were none, or the name no longer exists
	err   error        // of the last look-up
	took  time.Duration
	ended time.Time // of the last look-up; zero before the first has ended

	running chan struct{} // closed when the look-up in flight ends; nil if there is none
	began   time.Time     // of that look-up
}

var current atomic.Pointer[resolver]

func init() {
	system := func(ctx context.Context, host string) ([]net.IPAddr, error) {
		return net.DefaultResolver.LookupIPAddr(ctx, host)
	}
	Substitute(system)
}

// Substitute gives the whole process another name service, of which nothing is known yet. It is
// for tests that do not run in parallel.
func Substitute(lookup Lookup) (restore func()) {
	ctx, cancel := context.WithCancel(context.Background())
	before := current.Swap(&resolver{ctx: ctx, lookup: lookup, names: map[string]*name{}})
	return func() {
		current.Store(before)
		cancel()
	}
}

// Host returns the addresses of a name or an IP address, which the caller must not change. It waits
// for the first look-up of a name, unless ctx ends. The error is an [*Error].
func Host(ctx context.Context, host string) ([]net.IPAddr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []net.IPAddr{{IP: ip.AsSlice(), Zone: ip.Zone()}}, nil
	}
	r := current.Load()
	n := r.refresh(host)
	n.wait(ctx)
	n = r.known(host)
	switch {
	case n.addrs != nil:
		return n.addrs, nil
	case n.err != nil:
		return nil, &Error{Host: host, Took: n.took, Err: n.err}
	}
	return nil, &Error{Host: host, Took: time.Since(n.began), Err: ctx.Err()}
}

// Await looks up the hosts of some HOST:PORT addresses concurrently, and returns when [Host] and
// [Dial] no longer wait for them, or ctx ends. Failures are left for those calls to report.
func Await(ctx context.Context, addrs ...string) {
	r := current.Load()
	var names []name
	for _, addr := range addrs {
		if host, ok := nameIn(addr); ok {
			names = append(names, r.refresh(host))
		}
	}
	for _, n := range names {
		n.wait(ctx)
	}
}

// WithTimeout is context.WithTimeout for talking to some HOST:PORT addresses. It blocks in [Await]
// first, so the look-ups take none of the time.
func WithTimeout(ctx context.Context, timeout time.Duration, addrs ...string) (context.Context, context.CancelFunc) {
	Await(ctx, addrs...)
	return context.WithTimeout(ctx, timeout)
}

// Trouble returns an [*Error] if the last look-up for a HOST:PORT address failed or was slow, or
// the running one is slow. Connections may work all the same. It starts no look-up.
func Trouble(addr string) error {
	host, ok := nameIn(addr)
	if !ok {
		return nil
	}
	n := current.Load().known(host)
	switch {
	case n.err != nil || n.took >= slowAfter:
		return &Error{Host: host, Took: n.took, Err: n.err}
	case n.running != nil && time.Since(n.began) >= slowAfter:
		return &Error{Host: host, Took: time.Since(n.began)}
	}
	return nil
}

// nameIn returns the host of an address, if that needs a look-up.
func nameIn(addr string) (host string, ok bool) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || host == "" {
		return "", false
	}
	_, err = netip.ParseAddr(host)
	return host, err != nil
}

// known returns a copy of what is known of a host.
func (r *resolver) known(host string) name {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.names[host]; n != nil {
		return *n
	}
	return name{}
}

// refresh is known, but first starts a look-up unless one runs or has just ended.
func (r *resolver) refresh(host string) name {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.names[host]
	if n == nil {
		n = &name{}
		r.names[host] = n
	}
	if n.running == nil && time.Since(n.ended) >= freshFor {
		n.running, n.began = make(chan struct{}), time.Now()
		go r.run(host, n)
	}
	return *n
}

func (r *resolver) run(host string, n *name) {
	ctx, cancel := context.WithTimeout(r.ctx, lookupTimeout)
	defer cancel()
	addrs, err := r.lookup(ctx, host)
	if err == nil && len(addrs) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		n.addrs = addrs
	case isNotFound(err):
		n.addrs = nil // another machine may get them, as in Kubernetes
	}
	n.err, n.took, n.ended = err, time.Since(n.began), time.Now()
	close(n.running)
	n.running = nil
}

func isNotFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}

// wait waits for the look-up in flight: to its end if it is the first, and else for the rest of its
// grace. n is a copy, so it needs no lock.
func (n *name) wait(ctx context.Context) {
	if n.running == nil {
		return
	}
	var enough <-chan time.Time
	if !n.ended.IsZero() {
		enough = time.After(grace - time.Since(n.began))
	}
	select {
	case <-n.running:
	case <-enough:
	case <-ctx.Done():
	}
}
