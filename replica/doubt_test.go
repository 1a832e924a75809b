package replica

import (
	"os"
	"slices"
	"testing"

	"bfsd/replica/config"
	"bfsd/replica/pbft"
)

// Both begin with an empty store, but the status page must warn only of the second.
func TestANewReplicaReportsNoLostVotesButAWipedOneDoes(t *testing.T) {
	g := newGroup(t, config.OS, 16)
	doubts := func(i int) (events []string) {
		await(t, "the replica to load its store", g.nodes[i].node.replayed.Load)
		g.awaitVoting(i)
		report, err := g.nodes[i].node.Watch(t.Context())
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
	for i := range g.nodes {
		if got := doubts(i); got != nil {
			t.Errorf("the new replica %d reports %q", i, got)
		}
	}
	invoke(t, g.client(), "first", false)
	g.stop(3)
	if err := os.RemoveAll(g.storeDir(3)); err != nil {
		t.Fatal(err)
	}
	g.start(3)
	if got, want := doubts(3), []string{"in doubt", "rejoined"}; !slices.Equal(got, want) {
		t.Errorf("the wiped replica reports %q, want %q", got, want)
	}
}
