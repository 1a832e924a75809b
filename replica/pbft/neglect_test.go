package pbft

import (
	"math/rand/v2"
	"testing"
)

func TestAPrimaryThatNeglectsItsChoiceIsReplaced(t *testing.T) {
	for f := 1; f <= 2; f++ {
		neglects := false
		c := newCluster(t, f, func(cfg *Config) { cfg.Neglects = func([]byte) bool { return neglects } }, alice)
		c.lan(nil)
		u := &caller{c: c, rng: rand.New(rand.NewPCG(1, 2))}
		u.calls(10)
		neglects = true
		u.call()
		neglects = false
		c.pass(20 * millisecond)
		u.calls(10)
		for _, n := range c.nodes {
			if i := n.core.Info(); !i.Active || i.View != 1 {
				t.Errorf("f = %d: replica %d is in view %d; active: %t", f, n.id, i.View, i.Active)
			}
		}
	}
}
