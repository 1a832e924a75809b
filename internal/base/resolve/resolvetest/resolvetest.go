// Package resolvetest gives a test a slow name service.
package resolvetest

import (
	"context"
	"net"
	"testing"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/internal/base/resolve"
)

// Slow makes every name 127.0.0.1 after a delay, until the test ends. The test must not run in
// parallel with others.
func Slow(t testing.TB, delay time.Duration) {
	t.Cleanup(resolve.Substitute(func(ctx context.Context, _ string) ([]net.IPAddr, error) {
		if !ctxtime.Sleep(ctx, delay) {
			return nil, ctx.Err()
		}
		return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}, nil
	}))
}

// Named replaces the host of an address with a name that only [Slow] knows.
func Named(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort("slow.invalid", port)
}
