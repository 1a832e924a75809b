package auditlog

import (
	"bfsd/fsstate/fsop"
)

// IsSound reports whether Check finds nothing.
func IsSound(v View) bool {
	sound := true
	Check(v, func(string, ...any) { sound = false })
	return sound
}

// TakeOver fills an empty table with the audit log of another state, up to this state's last change.
func (t *Table) TakeOver(old View) {
	t.takeOver(old, func(id fsop.Source) fsop.Source { return id })
}

// Refound is TakeOver for the first state of another cluster, whose members have other numbers.
func (t *Table) Refound(old View) {
	t.takeOver(old, old.formerSource)
	if !old.hasSources() { // a damaged mirror has lost the records, or an earlier release has left them out of an archive
		t.Head.Began = t.State.WallTime()
		t.putHead()
	}
}

// LoseNames notes that files may have lost their names without a record.
func (t *Table) LoseNames() {
	t.Head.Lost, t.Head.Moved = uint64(t.State.Last), uint64(t.State.Last)
	t.putHead()
}

// takeOver leaves out the notice of expiry, so that an operator has an hour to keep the records of an old backup.
func (t *Table) takeOver(old View, renumbered func(fsop.Source) fsop.Source) {
	newest := uint64(t.State.Last)
	*t.Head = *old.Head
	t.Head.Began = min(t.Head.Began, t.State.WallTime())
	t.Head.Lost, t.Head.Moved = min(t.Head.Lost, newest), min(t.Head.Moved, newest)
	t.putHead()
	for s := range old.sources {
		kept := source{id: renumbered(s.id), dropped: s.dropped, until: s.until, name: s.name}
		if m := old.member(s.id); m != nil {
			kept.name = m.Name
		}
		for index := s.first; index < s.next; index++ {
			chunk, _ := old.chunk(s.id, index)
			chunk = upTo(chunk, newest)
			if chunk == "" {
				break
			}
			t.Keys.Put(chunkKey(kept.id, kept.next), []byte(chunk))
			kept.next++
		}
		if kept.next > 0 || kept.dropped > 0 {
			t.putSource(kept)
		}
	}
}

// formerSource returns the source that gets the records of another in a rebuild.
func (v View) formerSource(id fsop.Source) fsop.Source {
	if id >= fsop.SourceCommands {
		return id
	}
	id += fsop.FormerSources
	for v.Has(sourceKey(id)) { // from an earlier rebuild
		id += fsop.FormerSources
	}
	return id
}

func (v View) hasSources() bool {
	return v.Count(sourceKey(0), sourceKey(fsop.SourceLast)) > 0
}
