package harness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/internal/nfsclient"
	"bfsd/nfs/nfs3"
)

// MountLibrary mounts the server at addr with the library client, as root.
func MountLibrary(t testing.TB, addr string) (nfs3.FH, *nfsclient.Client) {
	t.Helper()
	var c *nfsclient.Client
	var err error
	Await(t, "NFS to be served at "+addr, func() bool { // its process may still be starting
		c, err = nfsclient.Dial(t.Context(), addr)
		return err == nil
	}, func() string { return fmt.Sprint(err) })
	t.Cleanup(func() { c.Close() })
	c = c.As(0, 0)
	root, err := c.Mount(t.Context(), "/")
	if err != nil {
		t.Fatal(err)
	}
	return root, c
}

// Library is the library client, as root, in the site's network.
func (s *Site) Library(addr string) *nfsclient.Client {
	s.T.Helper()
	conn, err := s.Network.Dial(s.T.Context(), addr)
	if err != nil {
		s.T.Fatal(err)
	}
	c := nfsclient.New(conn)
	s.T.Cleanup(func() { c.Close() })
	return c.As(0, 0)
}

// Load writes small files in sequence until stop is called, which returns the longest call and their number. Every call
// must succeed.
func (s *Site) Load(addr string) (calls *atomic.Int64, stop func() (longest time.Duration)) {
	s.T.Helper()
	c, err := nfsclient.Dial(s.T.Context(), addr)
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() { c.Close() })
	c = c.As(0, 0)
	root, err := c.Mount(s.T.Context(), "/")
	if err != nil {
		s.T.Fatal(err)
	}
	ctx, cancel := context.WithCancel(s.T.Context())
	ended := make(chan struct{})
	calls = new(atomic.Int64)
	var longest time.Duration
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			began := time.Now()
			if _, err := c.WriteFile(s.T.Context(), root, fmt.Sprint("load ", calls.Load()%1000), []byte("some bytes"), 0o644); err != nil {
				s.T.Errorf("call %d of the load: %v", calls.Load(), err)
				return
			}
			longest = max(longest, time.Since(began))
			calls.Add(1)
		}
	}()
	return calls, func() time.Duration {
		cancel()
		<-ended
		return longest
	}
}

// Fill writes mib MiB of random files.
func Fill(t testing.TB, c *nfsclient.Client, root nfs3.FH, mib int) {
	t.Helper()
	rng := rand.NewChaCha8([32]byte{1})
	data := make([]byte, 8<<20)
	for i := 0; i < mib; i += 8 {
		_, _ = rng.Read(data) // never fails
		if _, err := c.WriteFile(t.Context(), root, fmt.Sprint("bulk ", i), data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
