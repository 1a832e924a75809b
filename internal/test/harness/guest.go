package harness

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kernelclient"
)

// Guest boots a kernel client, which runs until the test ends.
func (s *Site) Guest() *kernelclient.Guest {
	s.T.Helper()
	g, err := s.Network.StartGuest(s.T.Context(), kernelclient.GuestOptions{Modules: []string{"nfsv4"}})
	Must(s.T, err)
	s.T.Cleanup(func() { Must(s.T, g.Close()) })
	return g
}

// ForGuests returns the flags with which a command admits the site's guests, also as root. A site on
// loopback needs none.
func (s *Site) ForGuests() []string {
	if s.Network == nil {
		return nil
	}
	return []string{"--nfs-clients", kernelclient.Subnet, "--squash", "none"}
}

// Admit lets the guests of a private network use / at some front ends of a cluster that runs.
func (s *Site) Admit(dir string, frontEnds ...string) {
	s.T.Helper()
	command := []string{"export-policy", "allow", "--config", filepath.Join(dir, "cluster.toml"), "--export", "/", "--front-end", strings.Join(frontEnds, ",")}
	s.Run(slices.Concat(command, s.ForGuests())...)
}

// Guests is the line of an [[export]] that is for the guests.
const Guests = "machines = ['" + kernelclient.Subnet + "']\n"

// Mount mounts the server at port by NFS version 4.2, as users do.
func (s *Site) Mount(guest *kernelclient.Guest, port int) string { return s.MountBy(4, guest, port) }

// MountBy mounts the server at port by NFS version 3 or 4, and returns the directory.
func (s *Site) MountBy(version int, guest *kernelclient.Guest, port int) string {
	s.T.Helper()
	dir, err := guest.Mount(s.T.Context(), kernelclient.MountOptions{Server: s.Host(), Port: port, Version: version})
	Must(s.T, err)
	return dir
}

// RunScript runs a shell script that must succeed, and returns its output.
func RunScript(t testing.TB, g *kernelclient.Guest, script string) string {
	t.Helper()
	out, err := g.Output(t.Context(), kernelclient.Job{Args: []string{"sh", "-euc", script}})
	if err != nil {
		Must(t, fmt.Errorf("the script failed:\n%s\n%w", script, err))
	}
	return out
}
