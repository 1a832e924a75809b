package observe

import (
	"testing"
	"time"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// A faulty replica cannot make a chronicle grow; repetitions are counted.
func TestAChronicleIsBounded(t *testing.T) {
	var c chronicle
	now := time.Now()
	for i := range 3 * occurrencesKept {
		c.note(pbft.Trace{Event: pbft.TraceEquivocation, View: 1, Seq: wire.Seq(i), Replica: 2}, now)
		c.suspect(2, "equivocation", 0, now)
		c.note(pbft.Trace{Event: pbft.TraceCommitted, Seq: wire.Seq(i)}, now)
	}
	occurrences, suspicions := c.read()
	if len(occurrences) != 1 || occurrences[0].Count != 3*occurrencesKept || occurrences[0].About != 2 || occurrences[0].Seq != 3*occurrencesKept-1 {
		t.Errorf("%d occurrences: %+v", len(occurrences), occurrences[0])
	}
	if len(suspicions) != 1 || suspicions[0] != (Suspicion{2, "equivocation", 3 * occurrencesKept, now.UnixMilli(), 0}) {
		t.Errorf("%+v", suspicions)
	}
	for v := range wire.View(3 * occurrencesKept) {
		c.note(pbft.Trace{Event: pbft.TraceViewChange, View: v, Reason: pbft.ReasonTimeout}, now)
	}
	occurrences, _ = c.read()
	if last := occurrences[len(occurrences)-1]; len(occurrences) != occurrencesKept || last.View != 3*occurrencesKept-1 || last.Reason != "timeout" || last.About != -1 {
		t.Errorf("%d occurrences, the last: %+v", len(occurrences), last)
	}
	c = chronicle{}
	for _, up := range []bool{false, true, true, false, false, true} { // not linked yet; linked; lost; linked again
		c.linked(1, up, now)
	}
	occurrences, _ = c.read()
	if len(occurrences) != 2 || occurrences[0].Event != LinkLost || occurrences[1].Event != LinkBack {
		t.Errorf("%+v", occurrences)
	}
}

func TestLoadIsSampled(t *testing.T) {
	var l load
	at := time.Unix(1000, 0)
	l.observe(at, 0)
	for i := range 2 * loadKept {
		l.executed, l.queried, l.commits, l.commitTime = 500, 100, 4, 8*time.Millisecond
		if l.observe(at.Add(time.Second/2), 3) {
			t.Fatal("a sample was taken after half a second")
		}
		at = at.Add(2 * time.Second)
		if !l.observe(at, 3) {
			t.Fatalf("sample %d was not taken", i)
		}
	}
	samples := l.read()
	if last := samples[len(samples)-1]; len(samples) != loadKept || last != (LoadSample{at.UnixMilli(), 250, 50, 2000, 3}) {
		t.Errorf("%d samples, the last: %+v", len(samples), last)
	}
}
