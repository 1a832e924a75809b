package files

import (
	"context"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// Otherwise each short run would renew the lease of the lock that it waits for.
func TestRestartFreesOnlyTheProgramsOwnLocks(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		lock := func(c *Cluster, name string) error {
			return must(c.Billy(kit.Within(t, 5*time.Second), User{}).Create(name)).Lock()
		}
		w.Must(w.Gateways[0].Stop())
		o, process := options(w, "one"), w.Gateways[0].Machine.Start()
		o.dial = process.Dial
		other := open(w, options(w, "two"))
		kit.Must(t, lock(open(w, o), "own"), lock(other, "other"))
		process.Kill(false)
		again := open(w, options(w, "one"))
		expect(t, lock(again, "own"), nil)
		expect(t, lock(again, "other"), context.DeadlineExceeded)
	})
}
