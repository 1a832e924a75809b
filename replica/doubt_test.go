package replica_test

import (
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
	"bfsd/replica/pbft"
)

// Both begin with an empty store, but the status page must warn only of the second.
func TestANewReplicaReportsNoLostVotesButAWipedOneDoes(t *testing.T) {
	tier.Slow(t)
	world.Run(t, nodes(config.OS, 16), func(t *testing.T, w *world.World) {
		doubts := func(i int) (events []string) {
			awaitVoting(w, i)
			report, err := w.Replicas[i].Node().Watch(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range report.Occurrences {
				if o.Event == pbft.TraceDoubt.String() || o.Event == pbft.TraceRejoined.String() {
					events = append(events, o.Event)
				}
			}
			return events
		}
		for i := range w.Replicas {
			if got := doubts(i); got != nil {
				t.Errorf("the new replica %d reports %q", i, got)
			}
		}
		newUser(w).write(1)
		w.Must(w.Replicas[3].Stop())
		setStore(w, w.Replicas[3], nil)
		w.Must(w.Replicas[3].Start())
		if got, want := doubts(3), []string{"in doubt", "rejoined"}; !slices.Equal(got, want) {
			t.Errorf("the wiped replica reports %q, want %q", got, want)
		}
	})
}
