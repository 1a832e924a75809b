package replica_test

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
)

// A service is made from cluster.toml. Editing that file must not change what a log without a checkpoint replays to.
func TestALogBeginsWithTheStateOfItsFirstStart(t *testing.T) {
	tier.Slow(t)
	configured := "the first cluster.toml"
	o := toys(config.OS, 128)
	o.Service = func() replica.Service {
		s := replica.NewToy()
		s.Append(configured)
		return s
	}
	world.Run(t, o, func(t *testing.T, w *world.World) {
		c := w.Client("user")
		invoke(t, c, "an operation", false)
		w.AwaitEqual()
		configured = "an edited cluster.toml"
		for i := range w.Replicas {
			w.Must(w.Replicas[i].Stop())
			w.Must(w.Replicas[i].Start())
			w.AwaitEqual()
		}
		if first := w.Replicas[0].Service().(*replica.Toy).Ops()[0]; first != "the first cluster.toml" {
			t.Errorf("the log begins with %q", first)
		}
		if result := invoke(t, c, "another", false); result != "3: another" {
			t.Errorf("the result is %q", result)
		}
	})
}
