package lease

import "testing"

// While one replica is down and another one lies, a client may not learn the place of any change.
func TestManyUnclearChangesTakeLittleMemory(t *testing.T) {
	l := new(Ledger)
	l.Init(Place{})
	for i := range Object(1000) {
		l.Begin([]Object{i})
		l.Done(3, []Object{i}, Place{}, false)
		if !l.Changing(0) || !l.Changing(i) {
			t.Fatalf("after change %d the copy answers what a change may have altered", i)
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
