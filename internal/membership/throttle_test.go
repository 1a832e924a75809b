package membership

import (
	"testing"
	"time"
)

// Each round fetches what was written during the one before, and in one checkpoint interval.
func TestUsersAreThrottledOnlyAsFarAsNewcomersNeed(t *testing.T) {
	const fetches, interval = 50, 1 // MiB/s, seconds
	for name, c := range map[string]struct {
		gateways, writes float64 // MiB/s each
		disobey          bool
		mib              uint32
		arrives          bool
	}{
		"light work":                {gateways: 1, writes: 5, arrives: true},
		"faster than the fetch":     {gateways: 1, writes: 60, mib: throttleFirst, arrives: true},
		"many gateways":             {gateways: 10, writes: 6, mib: throttleLast, arrives: true},
		"a gateway that ignores it": {gateways: 1, writes: 60, disobey: true, mib: throttleLast},
	} {
		var th throttle
		took, arrived := 3600.0, false
		for round := 0; !arrived; round++ {
			writes := c.writes
			if th.mib > 0 && !c.disobey {
				writes = min(writes, float64(th.mib))
			}
			if round > 100 {
				t.Fatalf("%s: the rounds do not end", name)
			}
			if !th.adapt(time.Duration(took * float64(time.Second))) {
				break
			}
			took = (took + interval) * writes * c.gateways / fetches
			arrived = took < 0.3
		}
		if th.mib != c.mib || arrived != c.arrives {
			t.Errorf("%s: the last round takes %.1f s at %d MiB/s", name, took, th.mib)
		}
	}
}
