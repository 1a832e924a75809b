package harness

import (
	"bytes"
	"testing"

	"bfsd/internal/test/kernelclient"
)

// Guest boots a kernel client, which runs until the test ends.
func (s *Site) Guest() *kernelclient.Guest {
	s.T.Helper()
	g, err := s.Network.StartGuest(s.T.Context(), kernelclient.GuestOptions{Modules: []string{"nfsv4"}})
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() {
		if err := g.Close(); err != nil {
			s.T.Error("closing the guest:", err)
		}
	})
	return g
}

// Mount mounts the server at port by NFS version 4.2, as users do.
func (s *Site) Mount(guest *kernelclient.Guest, port int) string { return s.MountBy(4, guest, port) }

// MountBy mounts the server at port by NFS version 3 or 4, and returns the directory.
func (s *Site) MountBy(version int, guest *kernelclient.Guest, port int) string {
	s.T.Helper()
	dir, err := guest.Mount(s.T.Context(), kernelclient.MountOptions{Server: s.Host(), Port: port, Version: version})
	if err != nil {
		s.T.Fatal(err)
	}
	return dir
}

// RunScript runs a shell script that must succeed, and returns its output.
func RunScript(t testing.TB, g *kernelclient.Guest, script string) string {
	t.Helper()
	var out bytes.Buffer
	exit, err := g.Script(t.Context(), "set -eu\n"+script, &out, &out)
	if err != nil {
		t.Fatalf("the script did not end:\n%s\n%s\n%v", script, &out, err)
	}
	if exit != 0 {
		t.Fatalf("the script ended with %d:\n%s\n%s", exit, script, &out)
	}
	return out.String()
}
