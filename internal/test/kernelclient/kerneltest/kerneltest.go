// Package kerneltest gives a test the network for a real Linux NFS mount, or skips the test if that is impossible.
package kerneltest

import (
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// Network returns a network that is closed at the end of the test. If a requirement is missing, prereq.Kernel decides about
// the test. more lists further requirements.
func Network(t testing.TB, more ...func() error) *kernelclient.Network {
	t.Helper()
	for _, available := range append([]func() error{kernelclient.Available}, more...) {
		prereq.Kernel(t, available())
	}
	n, err := kernelclient.NewNetwork(t.Context())
	kit.Must(t, err)
	n.RequestTimeout = tier.Stretch(15*time.Minute, 3*time.Hour) // a request may be a whole test suite
	t.Cleanup(func() { kit.Must(t, n.Close()) })
	return n
}
