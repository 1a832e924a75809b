package e2e

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/base/child"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// Simulated replicas never wait for a processor. These do, each at other moments.
func TestNoViewEndsOnAnOverloadedMachine(t *testing.T) {
	tier.Hours(t)
	s, dir := harness.Local(t), t.TempDir()
	_, front := harness.StartUp(s, dir)
	root, c := s.MountLibrary(front)
	_, err := c.WriteFile(t.Context(), root, "first", nil, 0o644)
	kit.Must(t, err)
	view := s.Status(dir).View
	for range 4 {
		loop, err := child.Start("busy loop", exec.Command("sh", "-c", "while :; do :; done"), nil)
		kit.Must(t, err)
		t.Cleanup(func() { _ = loop.Stop(time.Second) }) // the signal is its only end
	}

	end := time.Now().Add(tier.Stretch(20*time.Second, 2*time.Minute))
	sizes := []int{100, 100, 1000, 4 << 10, 4 << 10, 32 << 10, 100 << 10, 1 << 20}
	var files atomic.Int64
	var writers errgroup.Group
	for i := range 40 {
		data := make([]byte, sizes[i%len(sizes)])
		rand.Read(data)
		writers.Go(func() (err error) {
			for err == nil && time.Now().Before(end) {
				_, err = c.WriteFile(t.Context(), root, fmt.Sprint(i), data, 0o644)
				files.Add(1)
			}
			return err
		})
	}
	kit.Must(t, writers.Wait())
	t.Logf("%d files were written", files.Load())
	if ended := s.Status(dir).View - view; ended != 0 {
		t.Errorf("%d views have ended", ended)
	}
}
