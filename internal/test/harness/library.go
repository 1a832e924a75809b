package harness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/kit"
	"bfsd/nfs/nfs3"
)

// MountLibrary is Site.MountLibrary on loopback.
func MountLibrary(t testing.TB, addr string) (nfs3.FH, *nfsclient.Client) {
	t.Helper()
	return Local(t).MountLibrary(addr)
}

// MountLibrary mounts the server at addr with the library client, which speaks NFS version 3.
func (s *Site) MountLibrary(addr string) (nfs3.FH, *nfsclient.Client) {
	s.T.Helper()
	c := s.Library(addr)
	root, err := c.Mount(kit.Within(s.T, Patience), "/")
	Must(s.T, err)
	return root, c
}

// Library is the library client, as root, in the site's network.
func (s *Site) Library(addr string) *nfsclient.Client {
	s.T.Helper()
	var conn net.Conn
	var err error
	Await(s.T, "NFS to be served at "+addr, func() bool { // its process may still be starting
		conn, err = s.Dial(s.T.Context(), addr)
		return err == nil
	}, func() string { return fmt.Sprint(err) })
	c := nfsclient.New(conn)
	s.T.Cleanup(func() { c.Close() })
	return c.As(0, 0)
}

// Rest is the pause between the files of a Load that leaves the processor to other tests.
const Rest = 50 * time.Millisecond

// Load writes small files in sequence, with a rest after each, until stop is called, which returns the longest call and their
// number. Every call must succeed.
func (s *Site) Load(addr string, rest time.Duration) (calls *atomic.Int64, stop func() (longest time.Duration)) {
	s.T.Helper()
	root, c := s.MountLibrary(addr)
	ctx, cancel := context.WithCancel(s.T.Context())
	ended := make(chan struct{})
	calls = new(atomic.Int64)
	var longest time.Duration
	s.T.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			began := time.Now()
			if _, err := c.WriteFile(s.T.Context(), root, fmt.Sprint("load ", calls.Load()%1000), []byte("some bytes"), 0o644); err != nil {
				if s.T.Context().Err() == nil { // else the test has ended the call
					s.T.Errorf("call %d of the load: %v", calls.Load(), err)
				}
				return
			}
			longest = max(longest, time.Since(began))
			calls.Add(1)
			time.Sleep(rest)
		}
	}()
	return calls, func() time.Duration {
		cancel()
		Receive(s.T, "the last call of the load", ended)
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
