package auditlog

import (
	"cmp"
	"slices"

	"bfsd/fsstate/fsop"
)

// StepMax is how many chunks one Upkeep drops at most.
const StepMax = 128

// used returns the bytes that count towards the size.
func (v View) used() uint64 {
	chunks := v.Count(chunkKey(0, 0), lastKey)
	if v.isLasting(fsop.SourceCommands) {
		chunks -= v.Count(chunkKey(fsop.SourceCommands, 0), chunkKey(fsop.SourceCommands, ^uint64(0)))
	}
	return ChunkBytes * chunks
}

func (v View) size() uint64 { return v.sizeWith(v.Head.Settings) }

func (v View) sizeWith(s fsop.AuditLogSettings) uint64 {
	return cmp.Or(s.Bytes, fsop.AuditLogBytesFor(v.State.BytesMax))
}

// KeepsAllWith reports whether other settings are neither smaller nor shorter than those in force.
func (v View) KeepsAllWith(s fsop.AuditLogSettings) bool {
	return v.sizeWith(s) >= v.size() && s.Days >= v.Head.Settings.Days
}

// NeedsUpkeep reports whether Upkeep would have work at a time.
func (v View) NeedsUpkeep(now fsop.Time) bool {
	if v.nextNotice(now) != v.notice() {
		return true
	}
	return v.used() > v.size() || slices.ContainsFunc(slices.Collect(v.sources), func(s source) bool { return v.expired(s, now) })
}

// Upkeep drops some of what is too old, or beyond a size that has shrunk.
func (t *Table) Upkeep() {
	left := StepMax
	for _, s := range slices.Collect(t.View().sources) {
		for ; left > 0 && t.View().expired(s, t.State.WallTime()); left-- {
			if s.first == s.next {
				t.Head.Expired = max(t.Head.Expired, fsop.Time(s.until))
				t.putHead()
				t.Keys.Delete(sourceKey(s.id))
				break
			}
			_, newest := t.View().chunk(s.id, s.first)
			t.Head.Expired = max(t.Head.Expired, min(newest.Time, t.State.WallTime()))
			t.drop(&s)
			t.putSource(s)
		}
	}
	t.shrink(left)
	t.putNotice(t.View().nextNotice(t.State.WallTime()))
}

// shrink drops up to so many chunks while the audit log is too large. The source that holds most
// loses its oldest, so a flood cannot push out the records of a quiet source.
func (t *Table) shrink(chunks int) {
	for v := t.View(); chunks > 0 && v.used() > v.size(); v = t.View() {
		var most source
		for s := range v.sources {
			if !v.isLasting(s.id) && s.next-s.first > most.next-most.first {
				most = s
			}
		}
		records, until := t.drop(&most)
		most.dropped += records
		most.until = max(most.until, uint64(until))
		t.putSource(most)
		chunks--
	}
}

// drop removes the oldest chunk of a source, which the caller stores.
func (t *Table) drop(s *source) (records uint64, until fsop.Time) {
	chunk, newest := t.View().chunk(s.id, s.first)
	for r := new(fsop.Record); r.Cut(&chunk); records++ {
		t.lose(s.id, r)
	}
	t.putHead()
	t.Keys.Delete(chunkKey(s.id, s.first))
	s.first++
	return records, newest.Time
}
