package e2e

import (
	"syscall"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
)

// This is the first tier's outage. It needs neither root nor a kernel.
func TestFilesOutliveAKilledPrimary(t *testing.T) {
	takeTurn(t)
	s, dir := harness.Local(t), t.TempDir()
	front := s.Addr(harness.FreePort(t))
	s.Start("up", "--dir", dir, "--nfs", front, "--status", s.Addr(harness.FreePort(t)))
	root, c := s.MountLibrary(front)
	ctx := kit.Within(t, harness.Patience)
	write := func(name string) {
		_, err := c.WriteFile(ctx, root, name, []byte(name), 0o644)
		kit.Must(t, err)
	}
	write("before")
	primary := s.Status(dir).Primary
	harness.SignalReplica(t, dir, primary, syscall.SIGKILL)
	write("after")

	// The gateway would answer from its cache.
	_, other := s.MountLibrary(s.Addr(harness.ReplicaNFSPort(t, dir, int(primary+1)%4)))
	for _, name := range []string{"before", "after"} {
		found, err := other.Lookup(ctx, root, name)
		kit.Must(t, err)
		got, err := other.ReadFile(ctx, found.Object)
		if err != nil || string(got) != name {
			t.Errorf("the file %s has %q: %v", name, got, err)
		}
	}
}
