package worlds

import (
	"testing"
	"time"

	"bfsd/internal/test/scrape"
	"bfsd/internal/test/world"
)

// Each of these calls costs messages between all replicas, which can fill a narrow link.
func TestAReplicaMakesFewCallsAtItsStart(t *testing.T) {
	const most = 16
	world.Run(t, world.Options{Even: true, Empty: true, Gateways: []string{}}, func(t *testing.T, w *world.World) {
		time.Sleep(time.Second)
		for _, r := range w.Replicas {
			if calls := scrape.Gather(t, r.Metrics()).Value("bfsd_client_calls_started_total"); calls == 0 || calls > most {
				t.Errorf("%s has made %.0f calls, want 1 to %d", r.Name, calls, most)
			}
		}
	})
}
