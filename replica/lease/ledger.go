package lease

import (
	"math"

	"bfsd/replica/wire"
)

// Place is a change's place in the order that the group agreed on.
type Place struct {
	Seq   wire.Seq
	Index uint32 // within the batch
}

// After is the place after all changes of a batch.
func After(seq wire.Seq) Place { return Place{seq, math.MaxUint32} }

func (p Place) before(o Place) bool { return p.Seq < o.Seq || p.Seq == o.Seq && p.Index < o.Index }

func later(a, b Place) Place {
	if a.before(b) {
		return b
	}
	return a
}

// Ledger orders what enters a client's cache, and knows its own changes in flight. Others may see such
// a change before its client has the result, so reads of the objects that it may touch have to ask
// the replicas. A Ledger must not be copied after Init.
type Ledger struct {
	known  map[Object]*entry
	ring   entry // links the entries: its newer is the one that was used least recently
	now    int64 // as far as the Holder has told, for entry.used
	newest Place // of the changes to known objects
	floor  Place // objects that are not known may have changed up to here
	// dropped raises the floor for the objects of one class, by their number modulo dropClasses. With
	// one floor for all, each removal would make all answers in flight useless.
	dropped map[Object]Place

	changing map[Object]int           // by how many changes in flight
	flying   int                      // changes in flight
	unclear  map[wire.Slot][][]Object // changes whose client gave up; they may still execute
}

// entry is an object of the cache.
type entry struct {
	object       Object
	older, newer *entry
	used         int64 // when it was last
	void         bool  // the cache has nothing of it
	changed      Place // the latest state of which the cache has something
	whole        Place // it was learned as a whole from the state here
	own          Place // this client's last change to it
	watched
}

// entryBytes is about the memory that a Ledger takes for an object.
const entryBytes = 224

// dropClasses is far more than the objects that a client drops during one call.
const dropClasses = 1 << 13

const (
	// unclearMax bounds the unclear changes that are kept for a slot. After more of them, anything may be changing.
	unclearMax = 32
	anything   = Object(math.MaxUint64)
)

// Verdict says what to do with a change's effect on an object.
type Verdict int

// The verdicts.
const (
	Apply  Verdict = iota
	Ignore         // the cache has it, or the object is unknown and stays so
	Missed         // a later change is in the cache already: only the parts that both have changed are right
)

// Init makes this the ledger of an empty cache that may take everything after a place.
func (l *Ledger) Init(floor Place) {
	*l = Ledger{changing: make(map[Object]int), unclear: make(map[wire.Slot][][]Object)}
	l.Clear(floor)
}

// Begin records a change that is about to leave, with the objects that it may touch.
func (l *Ledger) Begin(touches []Object) {
	l.flying++
	for _, o := range touches {
		l.changing[o]++
	}
}

// Cancel records that a change never left.
func (l *Ledger) Cancel(touches []Object) { l.end(touches) }

func (l *Ledger) end(touches []Object) {
	l.flying--
	for _, o := range touches {
		if l.changing[o]--; l.changing[o] == 0 {
			delete(l.changing, o)
		}
	}
}

// Unclear records that a change's client gave up waiting for its result. The change may still execute, until a later one
// in its slot has.
func (l *Ledger) Unclear(slot wire.Slot, touches []Object) {
	if n := len(l.unclear[slot]); n >= unclearMax {
		l.end(touches)
		if n > unclearMax {
			return
		}
		touches = []Object{anything}
		l.Begin(touches)
	}
	l.unclear[slot] = append(l.unclear[slot], touches)
}

// Done records a change's result, before its effects are applied. It reports whether the cache must drop everything,
// because effects are unknown: those of this change unless described is set, or those of an unclear one before it. If its
// place is unknown, too, it remains in flight like an unclear one: an answer from before it could still enter the cache.
func (l *Ledger) Done(slot wire.Slot, touches []Object, at Place, described bool) (drop bool) {
	if at == (Place{}) {
		l.Unclear(slot, touches)
		l.Clear(at)
		return true
	}
	l.end(touches)
	for _, before := range l.unclear[slot] {
		l.end(before)
		drop = true
	}
	delete(l.unclear, slot)
	if drop || !described {
		l.Clear(After(at.Seq))
		return true
	}
	return false
}

// UnclearSlot returns the first slot with an unclear change; false if there is none.
func (l *Ledger) UnclearSlot() (first wire.Slot, found bool) {
	for slot := range l.unclear {
		if !found || slot < first {
			first, found = slot, true
		}
	}
	return first, found
}

// InFlight reports whether any change is in flight. If not, Changing need not be asked.
func (l *Ledger) InFlight() bool { return l.flying > 0 }

// Changing reports whether a change in flight may touch an object.
func (l *Ledger) Changing(o Object) bool { return l.changing[o] > 0 || l.changing[anything] > 0 }

// Changed judges the effect of a change on an object. If the verdict is Apply, the cache has to take
// it, or to drop the object.
func (l *Ledger) Changed(o Object, at Place) Verdict {
	if l.known[o] == nil && !l.floorOf(o).before(at) {
		return Ignore
	}
	e := l.entry(o)
	e.own = later(e.own, at)
	switch {
	case !e.whole.before(at):
		return Ignore
	case !e.changed.before(at):
		return Missed
	}
	l.advance(e, at)
	return Apply
}

// Learn reports whether the cache may take an object as the state at a place has it.
func (l *Ledger) Learn(o Object, at Place) bool {
	if at.before(l.floorOf(o)) {
		return false
	}
	e := l.entry(o)
	if at.before(e.changed) {
		return false
	}
	e.whole = at
	l.advance(e, at)
	return true
}

// LearnPart reports whether the cache may add a part to an object that it has. Parts overtake each
// other, and that of an earlier state fits unless this client has changed the object since: another
// one's change recalls it. A change in flight that the part may show will be Missed.
func (l *Ledger) LearnPart(o Object, at Place) bool {
	if !l.Fits(o, at) {
		return false
	}
	l.advance(l.known[o], at)
	return true
}

// Fits is LearnPart for a part from which each change only removes what it touches. It does not
// matter whether such a part shows a change in flight, so that change is not Missed.
func (l *Ledger) Fits(o Object, at Place) bool {
	e := l.known[o]
	if e == nil || e.void {
		return false
	}
	return !at.before(l.floorOf(o)) && !at.before(e.since) && !at.before(e.own)
}

// Overtaken reports whether the cache has an object with a later change of this client than the one
// at a place.
func (l *Ledger) Overtaken(o Object, at Place) bool {
	e := l.known[o]
	return e != nil && !e.void && at.before(e.own)
}

// floorOf returns the place up to which an object may have changed without a trace in its entry.
func (l *Ledger) floorOf(o Object) Place { return later(l.floor, l.dropped[o%dropClasses]) }

func (l *Ledger) advance(e *entry, at Place) {
	e.void, e.changed = false, later(e.changed, at)
	l.newest = later(l.newest, at)
}

// entry returns an object's entry, which is new or becomes the one that was used last.
func (l *Ledger) entry(o Object) *entry {
	e := l.known[o]
	if e == nil {
		e = &entry{object: o}
		e.older, e.newer = e, e
		l.known[o] = e
	}
	l.touch(e)
	return e
}

func (l *Ledger) touch(e *entry) {
	e.used = l.now
	e.unlink()
	e.older, e.newer = l.ring.older, &l.ring
	e.older.newer, l.ring.older = e, e
}

func (e *entry) unlink() { e.older.newer, e.newer.older = e.newer, e.older }

// LeastUsed returns the object that has not been used for the longest time; false if there is none.
func (l *Ledger) LeastUsed() (Object, bool) { return l.ring.newer.object, len(l.known) > 0 }

// Void records that the cache has dropped an object that it may soon want again.
func (l *Ledger) Void(o Object) {
	if e := l.known[o]; e != nil {
		e.void = true
	}
}

// Drop records that the cache has dropped an object, and forgets the object.
func (l *Ledger) Drop(o Object) {
	if e := l.known[o]; e != nil {
		l.dropped[o%dropClasses] = later(l.floorOf(o), e.changed)
		e.unlink()
		delete(l.known, o)
	}
}

// Clear records that the cache has dropped everything, and that unknown changes may have happened up
// to a place.
func (l *Ledger) Clear(upTo Place) {
	l.floor = later(l.floor, later(l.newest, upTo))
	l.known = make(map[Object]*entry)
	l.dropped = make(map[Object]Place) // none is later than newest
	l.ring.older, l.ring.newer = &l.ring, &l.ring
}

// Known returns the number of objects in the ledger.
func (l *Ledger) Known() int { return len(l.known) }

// Bytes estimates the ledger's memory.
func (l *Ledger) Bytes() uint64 { return uint64(len(l.known)) * entryBytes }
