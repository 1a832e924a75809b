package lease

import (
	"testing"

	"bfsd/replica/wire"
)

func newLedger(floor Place) *Ledger {
	l := new(Ledger)
	l.Init(floor)
	return l
}

// While one replica is down and another one lies, a client may not learn the place of any change.
func TestManyUnclearChangesTakeLittleMemory(t *testing.T) {
	l := new(Ledger)
	l.Init(Place{})
	for i := range Object(1000) {
		l.Begin([]Object{i})
		l.Done(3, []Object{i}, Place{}, false)
		if !l.Changing(0) || !l.Changing(i) {
			t.Fatalf("after change %d the cache answers what a change may have altered", i)
		}
	}
	if n := len(l.changing) + len(l.unclear[3]); n > 3*unclearMax {
		t.Errorf("%d entries for unclear changes", n)
	}
	l.Begin([]Object{2})
	if !l.Done(3, []Object{2}, Place{6, 0}, true) || l.InFlight() || l.Changing(1) {
		t.Error("the next change in their slot has not ended them")
	}
}

func TestADroppedObjectKeepsItsFloorInBoundedMemory(t *testing.T) {
	l := new(Ledger)
	l.Init(Place{})
	l.Learn(1+dropClasses, After(3))
	l.Changed(1, Place{9, 0})
	l.Drop(1)
	l.Drop(1 + dropClasses)
	if l.Learn(1, After(8)) || l.Changed(1, Place{8, 0}) != Ignore {
		t.Error("an earlier state of the dropped object was taken")
	}
	for o := range Object(2 * dropClasses) {
		l.Learn(o, After(10))
		l.Drop(o)
	}
	if len(l.dropped) > dropClasses {
		t.Errorf("%d floors", len(l.dropped))
	}
	l.Clear(Place{})
	if l.Learn(1, After(9)) {
		t.Error("Clear has lowered a floor")
	}
}

func TestTheLedgerTakesChangesInTheirOrder(t *testing.T) {
	l := newLedger(After(10))
	verdict := func(what string, o Object, at Place, want Verdict) {
		t.Helper()
		if got := l.Changed(o, at); got != want {
			t.Errorf("%s: verdict %d, want %d", what, got, want)
		}
	}
	verdict("a change from before the epoch", 1, Place{Seq: 10, Index: 5}, Ignore)
	verdict("a change", 1, Place{Seq: 12, Index: 0}, Apply)
	verdict("an earlier one that arrives later", 1, Place{Seq: 11, Index: 0}, Missed)
	verdict("the next in its batch", 1, Place{Seq: 12, Index: 1}, Apply)
	if l.Learn(1, After(11)) {
		t.Error("an old answer replaced a newer change")
	}
	if !l.Learn(1, After(13)) {
		t.Error("a new answer was refused")
	}
	verdict("a change that the answer includes", 1, Place{Seq: 13, Index: 7}, Ignore)
	l.Drop(1)
	if l.Learn(1, After(12)) {
		t.Error("an answer from before the object was dropped was taken")
	}
}

// A change whose client gave up may execute until a later one in its slot has. Until then, reads of what it touches go to
// the replicas, and after that nothing in the cache is certain.
func TestAnUnclearChangeEndsWithTheNextInItsSlot(t *testing.T) {
	l := newLedger(Place{})
	l.Begin([]Object{1})
	l.Unclear(3, []Object{1})
	if !l.Changing(1) || l.Changing(2) {
		t.Error("the objects of the unclear change are not marked")
	}
	l.Begin([]Object{2})
	if l.Done(4, []Object{2}, Place{Seq: 5, Index: 0}, true) || !l.Changing(1) {
		t.Error("a change in another slot ended it")
	}
	l.Begin([]Object{2})
	if !l.Done(3, []Object{2}, Place{Seq: 6, Index: 0}, true) {
		t.Error("the cache keeps what the unclear change may have altered")
	}
	if l.InFlight() || l.Changing(1) || l.Learn(1, After(5)) {
		t.Error("it has not ended, or an answer from before its end was taken")
	}
}

// An answer from before the change could still enter the cache, because nobody knows which answers those are.
func TestAChangeWithoutAKnownPlaceStaysInFlight(t *testing.T) {
	l := newLedger(Place{})
	l.Begin([]Object{1})
	if !l.Learn(1, After(4)) || !l.Done(3, []Object{1}, Place{}, false) || l.Known() > 0 || !l.Changing(1) {
		t.Error("the cache keeps or answers what the change may have altered")
	}
	l.Begin([]Object{2})
	if !l.Done(3, []Object{2}, Place{Seq: 6, Index: 0}, true) || l.InFlight() || l.Learn(1, After(5)) {
		t.Error("the next change in its slot has not ended it")
	}
}

// Parts of a large file overtake each other while its client changes other files.
func TestPartsFitTogetherUntilTheirObjectChanges(t *testing.T) {
	l := newLedger(Place{})
	learn := func(seq wire.Seq, want bool) {
		t.Helper()
		if got := l.Learn(1, After(seq)) || l.LearnPart(1, After(seq)); got != want {
			t.Errorf("the part from the state after batch %d is taken: %t, want %t", seq, got, want)
		}
	}
	learn(20, true)
	learn(15, true)
	if v := l.Changed(1, Place{Seq: 17, Index: 0}); v != Ignore {
		t.Errorf("verdict %v on a change that the cache has", v)
	}
	learn(16, false)
	learn(18, true)
	l.Clear(After(30))
	learn(29, false)
	learn(31, true)
}
