package lease

import (
	"slices"

	"bfsd/internal/base/quorum"
	"bfsd/replica/wire"
)

const (
	// trimMin is the number of watches that a TRIM may end at the least debt. It doubles with each
	// term more, and reaches wire.MaxUnwatched before the client would have to rest.
	trimMin = 32
	// trimAhead is by how many doublings a replica's debt may exceed the one that f+1 report. That
	// bounds the work which a faulty one can ask for.
	trimAhead = 5
)

// trim gives up one replica's watches that are likely to be recalled next (rule 10).
func (h *Holder) trim(m *wire.Trim, now int64) wire.Message {
	s := &h.sources[m.Replica]
	if m.Life != s.life || m.Table != s.table {
		return nil
	}
	s.trimmed = now + int64(min(m.Debt, uint64(restDebt*h.term)))
	doublings := func(debt int64) int64 { return max(debt/h.term-trimDebt, 0) }
	most := min(trimMin<<min(doublings(s.trimmed-now), doublings(h.Debt(now))+trimAhead), wire.MaxUnwatched)
	objects := slices.DeleteFunc(h.related(m.Object, most, now), func(o Object) bool { return o == Settings })
	h.recall(m.Replica, objects, now)
	return &wire.Unwatch{Client: h.self, Life: m.Life, Table: m.Table, Version: m.Version, Objects: objects}
}

// related returns objects that were last used at about the same time as one, the nearest first. They
// are mostly the rest of its listing or tree. Objects that were used since stay out.
func (h *Holder) related(to Object, most int, now int64) (objects []Object) {
	e := h.known[to]
	if e == nil { // replicas also watch what the cache has dropped, and only the numbers are left as a hint
		for i := range Object(most) {
			if o := to - Object(most/2) + i; h.known[o] == nil {
				objects = append(objects, o)
			}
		}
		return objects
	}
	near := (now - e.used) / 2
	for at := e.older; at != &h.ring && e.used-at.used <= near && len(objects) < most/2; at = at.older {
		objects = append(objects, at.object)
	}
	for at := e.newer; at != &h.ring && at.used-e.used <= near && len(objects) < most; at = at.newer {
		objects = append(objects, at.object)
	}
	return objects
}

// Debt returns for how long more than f replicas want to set no new watch. Nothing can be learned
// in that time.
func (h *Holder) Debt(now int64) int64 {
	debts := make([]int64, 0, wire.MaxReplicas)
	for i := range h.sources {
		debts = append(debts, max(h.sources[i].trimmed-now, 0))
	}
	return quorum.Reached(debts, h.f)
}
