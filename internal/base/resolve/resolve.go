// Package resolve looks up the host names of a cluster, and connects to them. It knows nothing of
// what is spoken there.
//
// While the first name server is off, each look-up takes five seconds or more. That is longer than
// bfsd waits for any answer, and a look-up that is cut short begins at the same server again. So a
// look-up has a deadline of its own, and outlives its callers. A process waits for the first one of
// a name: call [Await] or [WithTimeout] before a deadline starts. After that, the last result
// stands in while a slow look-up runs.
//
// Start with [Host], then read cache.go and dial.go.
package resolve

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
)

// slowAfter is the duration from which a look-up is worth reporting.
const slowAfter = time.Second

// Lookup asks the name service for a host's addresses. Without an error there is at least one.
type Lookup func(ctx context.Context, host string) ([]net.IPAddr, error)

var (
	hosts     atomic.Pointer[cache[[]net.IPAddr]]
	fullNames = newCache(context.Background(), net.DefaultResolver.LookupCNAME)
)

func init() {
	Substitute(net.DefaultResolver.LookupIPAddr)
}

// Substitute gives the whole process another name service, of which nothing is known yet. It is
// for tests that do not run in parallel.
func Substitute(lookup Lookup) (restore func()) {
	ctx, cancel := context.WithCancel(context.Background())
	before := hosts.Swap(newCache(ctx, lookup))
	return func() {
		hosts.Store(before)
		cancel()
	}
}

// Host returns the addresses of a name or an IP address, which the caller must not change. It waits
// for the first look-up of a name, unless ctx ends. The error is an [*Error].
func Host(ctx context.Context, host string) ([]net.IPAddr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []net.IPAddr{{IP: ip.AsSlice(), Zone: ip.Zone()}}, nil
	}
	return hosts.Load().get(ctx, host)
}

// FullName is like [Host] for a host's canonical name, which has its domain.
func FullName(ctx context.Context, host string) (string, error) { return fullNames.get(ctx, host) }

// Await looks up the hosts of some HOST:PORT addresses concurrently, and returns when [Host] and
// [Dial] no longer wait for them, or ctx ends. Failures are left for those calls to report.
func Await(ctx context.Context, addrs ...string) {
	var names []entry[[]net.IPAddr]
	for _, addr := range addrs {
		if host, ok := nameIn(addr); ok {
			names = append(names, hosts.Load().refresh(host))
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
	n := hosts.Load().known(host)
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
