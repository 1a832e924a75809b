package client

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOneQuickBatchErasesNoAverage(t *testing.T) {
	const slow, calls = 200 * time.Millisecond, 36
	for name, size := range map[string]int{"small": 10, "large": 20_000} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newGroup(t, 4).connect(nil)
				own := map[string]*usual{"small": &c.small, "large": &c.large}[name]
				c.latency.add(slow)
				own.add(slow)
				for range calls {
					a := call{Operation: Operation{Op: make([]byte, size)}, client: c.members.Load(), slot: c.slots[0]}
					a.prepare()
					a.beside = calls
					a.drawSample()
					if a.bulky() {
						a.frames = make([]departing, 4)
					}
					a.finish(1)
				}
				if all, these := c.latency.get(), own.get(); min(all, these) < slow*7/8 || max(all, these) >= slow {
					t.Errorf("the averages are %v and %v, want an eighth below %v", all, these, slow)
				}
			})
		})
	}
}
