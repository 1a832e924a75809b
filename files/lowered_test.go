package files

import (
	"fmt"
	"sync"
	"testing"

	"bfsd/internal/test/world"
)

func TestLoweringTheTunablesLosesNoConfirmedChange(t *testing.T) {
	simulate(t, nil, func(t *testing.T, w *world.World) {
		files := open(w, options(w, "one")).Billy(w.Context(), User{})
		var calls sync.WaitGroup
		for i := range 100 {
			calls.Go(func() { w.Must(files.MkdirAll(fmt.Sprint(i), 0o777)) })
		}
		calls.Wait()
		lowered := *w.Cluster
		lowered.Tunables.ClientSlots = 32
		lowered.Tunables.BatchRequests = 2
		lowered.Tunables.BatchWindow = 1
		for _, r := range w.Replicas {
			w.Must(r.Stop())
			r.File = &lowered
		}
		for _, r := range w.Replicas {
			r.Launch()
		}
		if left := must(open(w, options(w, "two")).Billy(w.Context(), User{}).ReadDir("/")); len(left) != 100 {
			t.Errorf("%d of 100 directories are left", len(left))
		}
	})
}
