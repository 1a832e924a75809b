package limits

import (
	"fmt"
	"testing"

	"bfsd/internal/test/world"
	"bfsd/replica/observe"
)

// A replica that was down briefly catches up from its own log and the others' messages.
func TestAReplicaThatWasAwayForAMomentNeedsNoStateTransfer(t *testing.T) {
	world.Run(t, world.Options{Empty: true}, func(t *testing.T, w *world.World) {
		c, root := w.Gateways[0].Mount()
		write := func(name string, files int) {
			for i := range files {
				_, err := c.WriteFile(w.Context(), root, fmt.Sprint(name, i), []byte("x"), 0o644)
				w.Must(err)
			}
		}
		write("seen ", 20)
		away := succession(w)[3]
		away.Kill()
		write("missed ", 20)
		w.Must(away.Start())
		w.AwaitEqual()
		r := away.Status().Rejoin
		if r.Transfers != 0 || r.Replayed+r.Adopted < 30 || r.How != observe.RejoinNone {
			t.Errorf("it came back with %v, %d batches from its log, %d from others and %d transfers; want many batches and no transfer",
				r, r.Replayed, r.Adopted, r.Transfers)
		}
	})
}
