package worlds

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// writers are hosts that write large files at once, through gateways or the front ends of replicas.
type writers struct {
	mbits              float64
	gateways, replicas int // that write
	inFlight           int
	farPrimary         time.Duration
	uplink             float64 // of the gateways, in Mbit/s; 0: as all links
	lasts              time.Duration
}

// run returns how many views end while they write.
func (k writers) run(t *testing.T, meanwhile func(*world.World)) (ended int) {
	t.Helper()
	o := world.Options{Empty: true, Even: true, Gateways: []string{"a", "b", "c"}, Cluster: func(c *config.Cluster) { c.Durability, c.Exports = config.Memory, nil }}
	world.Run(t, o, func(t *testing.T, w *world.World) {
		rate := k.mbits * gigabit / 1000
		for _, m := range w.Machines {
			m.Limit(rate, rate)
			setLines(w, m, func(l *simnet.Line) { l.Delay = 100 * time.Microsecond })
		}
		if k.farPrimary > 0 {
			setLines(w, w.Replicas[0].Machine, func(l *simnet.Line) { l.Delay = k.farPrimary })
		}
		var hosts []*world.Member
		for _, g := range w.Gateways[:k.gateways] {
			hosts = append(hosts, g.Member)
			if k.uplink > 0 {
				g.Machine.Limit(k.uplink*125e3, 0)
			}
		}
		for _, r := range w.Replicas[4-k.replicas:] {
			hosts = append(hosts, r.Member)
		}
		var files []file
		for i, m := range hosts {
			mount, root := m.Mount()
			made, err := mount.Create(w.Context(), root, fmt.Sprint(i), nfs3.Unchecked, nfs3.Sattr{})
			w.Must(err)
			files = append(files, file{w, mount, made.Object})
		}
		var all errgroup.Group
		var mu sync.Mutex
		var longest time.Duration
		data, written, began, before := noise(0, largeCall), 0, time.Now(), w.Replicas[1].Status().View
		for _, f := range files {
			for slot := range k.inFlight {
				all.Go(func() error {
					for time.Since(began) < k.lasts {
						asked := time.Now()
						if err := f.mount.WriteAt(t.Context(), f.handle, uint64(slot*largeCall), data); err != nil {
							return err
						}
						mu.Lock()
						written, longest = written+1, max(longest, time.Since(asked))
						mu.Unlock()
					}
					return nil
				})
				time.Sleep(burstGap)
			}
		}
		meanwhile(w)
		w.Must(all.Wait())
		s := w.Replicas[1].Status()
		ended = int(s.View - before)
		t.Logf("%d MiB in %v, the longest call %v; %d view changes, the last for %q", written, time.Since(began).Round(time.Second), longest.Round(time.Millisecond), ended, s.ViewReason)
	})
	return ended
}

// Nothing fails and nobody lies, so the primary must stay.
func TestSeveralHonestWritersEndNoTerm(t *testing.T) {
	tier.Long(t)
	for _, k := range []writers{
		{mbits: 100, gateways: 3, inFlight: 8, lasts: 20 * time.Second},
		{mbits: 100, replicas: 2, inFlight: 8, lasts: 20 * time.Second},
		{mbits: 100, replicas: 4, inFlight: 8, lasts: 30 * time.Second},
		{mbits: 100, replicas: 4, inFlight: 1, lasts: 30 * time.Second},
		{mbits: 20, replicas: 4, inFlight: 4, lasts: 90 * time.Second},
		{mbits: 20, gateways: 3, inFlight: 4, lasts: 90 * time.Second},
		{mbits: 1000, gateways: 3, inFlight: 4, uplink: 5, lasts: 90 * time.Second},
		{mbits: 1000, gateways: 2, inFlight: 1, farPrimary: 20 * time.Millisecond, lasts: 20 * time.Second},
		{mbits: 1000, replicas: 4, inFlight: 1, lasts: 15 * time.Second},
	} {
		t.Run(fmt.Sprintf("%+v", k), func(t *testing.T) {
			if k.run(t, func(*world.World) {}) != 0 {
				t.Error("the primary was replaced without a fault")
			}
		})
	}
}
