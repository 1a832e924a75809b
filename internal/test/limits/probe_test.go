package limits

import (
	"context"
	"fmt"
	"testing"
	"time"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

// probeInterval is the rest between two writes of a probe.
const probeInterval = 50 * time.Millisecond

// probe is a user who makes small synced writes through a gateway.
type probe struct {
	w      *world.World
	cancel context.CancelFunc
	ended  chan struct{}

	// Valid once it has ended.
	longest time.Duration
	err     error
}

func startProbe(w *world.World) *probe {
	w.T.Helper()
	c, root := w.Gateways[0].Mount()
	file, err := c.WriteFile(w.Context(), root, "probe", nil, 0o644)
	w.Must(err)
	calls := w.Context()
	running, cancel := context.WithCancel(calls)
	p := &probe{w: w, cancel: cancel, ended: make(chan struct{})}
	w.T.Cleanup(func() { <-p.ended })
	go func() {
		defer close(p.ended)
		for last := false; !last && p.err == nil; {
			last = running.Err() != nil // so one write begins after the fault, however short that is
			began := time.Now()
			_, p.err = c.Write(calls, file, 0, []byte("12345678"), nfs3.FileSync)
			p.longest = max(p.longest, time.Since(began))
			time.Sleep(probeInterval)
		}
	}()
	time.Sleep(2 * time.Second) // the first votes of a new cluster pass
	return p
}

// within ends the probe. It returns an error if a write has failed or has taken longer than limit.
func (p *probe) within(limit time.Duration) error {
	p.cancel()
	<-p.ended
	p.w.T.Logf("the longest write took %v", p.longest)
	if p.err != nil {
		return fmt.Errorf("a small write: %w", p.err)
	}
	if p.longest > limit {
		return fmt.Errorf("a small write took %v, longer than %v", p.longest, limit)
	}
	return nil
}

// Writes of 30 ms and more, as on slow disks, do not excuse a pause of ten seconds.
func TestTheProbeRefusesFiveTimesTheLongestPause(t *testing.T) {
	world.Run(t, world.Options{Empty: true}, func(t *testing.T, w *world.World) {
		for _, r := range w.Replicas {
			r.Disk.Set(func(s *crashdisk.State) { s.Flush = 30 * time.Millisecond })
		}
		p := startProbe(w)
		partition(w, w.Replicas[0].Machine, w.Replicas[1].Machine)
		time.Sleep(5 * pauseMax)
		heal(w)
		if p.within(pauseMax) == nil {
			t.Errorf("a pause of %v counts as within %v", 5*pauseMax, pauseMax)
		}
		w.Must(p.err)
	})
}
