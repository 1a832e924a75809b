package defence

import (
	"maps"
	"testing"
)

func TestMetricsAddUp(t *testing.T) {
	const page = `# TYPE bfsd_messages_received_total counter
bfsd_messages_received_total{kind="BLAME"} 2
bfsd_messages_received_total{kind="PREPARE"} 1e+06
bfsd_link_frames_sent_total{peer="clients"} 30
bfsd_link_frames_sent_total{peer="replica 1"} 400
`
	got := Counts{Wishes: 1}
	err := got.AddMetrics(page)
	if err != nil || !maps.Equal(got, Counts{Wishes: 3, Messages: 1_000_032}) {
		t.Errorf("got %v, %v", got, err)
	}
	err = got.AddMetrics("bfsd_client_calls_started_total many\n")
	if err == nil {
		t.Error("a word counts as a number")
	}
}

func TestEachLimitCanFail(t *testing.T) {
	limits := Counts{ViewChanges: 0, Wishes: 0, Refusals: 0, Rests: 0, Fetches: 52, Retransmissions: 12, Avoided: 14, SentToAll: 132}
	for kind, most := range limits {
		within := Counts{Calls: 1000, kind: most}.Check(2)
		beyond := Counts{Calls: 1000, kind: most + 1}.Check(2)
		if within != nil || beyond == nil {
			t.Errorf("%d %s: %v; one more: %v", most, kind, within, beyond)
		}
	}
}
