package promise

import (
	"bfsd/internal/core/lease"
	"bfsd/replica/wire"
)

// Object names a part of the state that a copy may have.
type Object uint64

// Verdict says what to do with a change's effect on an object.
type Verdict = lease.Verdict

// The verdicts.
const (
	Apply  = lease.Apply
	Ignore = lease.Ignore // the copy has it, or the object is unknown and stays so
	Missed = lease.Missed // a later change is in the copy already: only the parts that both have changed are right
)

// Ledger decides what a client that uses client.Client.Follows may put into its copy, and what it may answer from it
// while its own changes are in flight.
type Ledger struct{ l *lease.Ledger }

// NewLedger returns the ledger of an empty copy that may take everything after a place.
func NewLedger(floor Place) *Ledger {
	l := new(lease.Ledger)
	l.Init(floor)
	return &Ledger{l}
}

func numbers(objects []Object) (list []lease.Object) {
	for _, o := range objects {
		list = append(list, lease.Object(o))
	}
	return list
}

// Begin records a change that is about to leave, with the objects that it may touch.
func (l *Ledger) Begin(touches []Object) { l.l.Begin(numbers(touches)) }

// Cancel records that a change never left.
func (l *Ledger) Cancel(touches []Object) { l.l.Cancel(numbers(touches)) }

// Unclear records that a change's client gave up waiting for its result.
func (l *Ledger) Unclear(slot wire.Slot, touches []Object) { l.l.Unclear(slot, numbers(touches)) }

// Done records a change's result, before its effects are applied. It reports whether the copy must drop everything.
func (l *Ledger) Done(slot wire.Slot, touches []Object, at Place, described bool) (drop bool) {
	return l.l.Done(slot, numbers(touches), at, described)
}

// InFlight reports whether any change is in flight. If not, Changing need not be asked.
func (l *Ledger) InFlight() bool { return l.l.InFlight() }

// Changing reports whether a change in flight may touch an object.
func (l *Ledger) Changing(o Object) bool { return l.l.Changing(lease.Object(o)) }

// Changed judges the effect of a change on an object. If the verdict is Apply, the copy has to take it, or to Drop the
// object.
func (l *Ledger) Changed(o Object, at Place) Verdict { return l.l.Changed(lease.Object(o), at) }

// Learn reports whether the copy may take an object as the state at a place has it.
func (l *Ledger) Learn(o Object, at Place) bool { return l.l.Learn(lease.Object(o), at) }

// LearnPart is Learn for a part of an object that no change in flight touches. Parts may overtake each other.
func (l *Ledger) LearnPart(o Object, at Place) bool {
	return l.Learn(o, at) || l.l.LearnPart(lease.Object(o), at)
}

// Drop records that the copy has dropped an object.
func (l *Ledger) Drop(o Object) { l.l.Drop(lease.Object(o)) }

// Clear records that the copy has dropped everything, and that unknown changes may have happened up to a place.
func (l *Ledger) Clear(upTo Place) { l.l.Clear(upTo) }

// Known returns the number of objects in the copy.
func (l *Ledger) Known() int { return l.l.Known() }
