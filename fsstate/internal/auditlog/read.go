package auditlog

import (
	"sort"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// ReadMax bounds the chunks of one answer.
const ReadMax = 128

// Describe answers fsop.GetAuditLog.
func (v View) Describe() *fsop.GetAuditLogResult {
	r := &fsop.GetAuditLogResult{AuditLog: *v.Head, Newest: uint64(v.State.Last), Used: v.used(), Size: v.size()}
	for s := range v.sources {
		described := fsop.AuditLogSource{ID: s.id, Name: s.name, Removed: s.name != "" || s.id.IsFormer(), Dropped: s.dropped, DroppedUntil: fsop.Time(s.until)}
		if m := v.member(s.id); m != nil {
			described.Name, described.Removed = m.Name, false
		}
		r.Sources = append(r.Sources, described)
	}
	return r
}

// Read answers fsop.ReadAuditLog.
func (v View) Read(a *fsop.ReadAuditLog) *fsop.ReadAuditLogResult {
	r := new(fsop.ReadAuditLogResult)
	for s := range v.sources {
		if s.id < a.Source {
			continue
		}
		index := s.first + uint64(sort.Search(int(s.next-s.first), func(i int) bool {
			_, newest := v.chunk(s.id, s.first+uint64(i))
			return newest.Number > a.After
		}))
		if s.id == a.Source {
			index = max(index, a.Chunk)
		}
		for ; index < s.next; index++ {
			chunk, _ := v.chunk(s.id, index)
			chunk = upTo(chunk, a.Newest)
			if chunk == "" {
				break
			}
			if len(r.Chunks) == ReadMax {
				r.More, r.Source, r.Chunk = true, s.id, index
				return r
			}
			r.Chunks = append(r.Chunks, fsop.AuditLogChunk{Source: s.id, Records: chunk})
		}
	}
	return r
}

// upTo returns a chunk without the records above a number.
func upTo(chunk string, number uint64) string {
	var r fsop.Record
	for rest := chunk; r.Cut(&rest) && r.Number > number; {
		chunk = rest
	}
	return chunk
}

// Check verifies that each source has exactly its chunks, and that their records are in order.
func Check(v View, report layout.Report) {
	if stored, err := Load(v.Reader); err != nil || stored != *v.Head {
		report("history: the tree has the head %+v, in memory is %+v", stored, *v.Head)
	}
	if b, exists := v.Get(noticeKey); exists && len(b) != 2*8 {
		report("history: the notice of expiry has %d bytes", len(b))
	}
	pairs := v.Count(headKey, noticeKey)
	for s := range v.sources {
		pairs += 1 + s.next - s.first
		for index, above := s.next, uint64(v.State.Last); index != s.first; index-- {
			chunk, r := v.chunk(s.id, index-1)
			sound := chunk != "" && len(chunk) <= chunkMax
			for ; r.Cut(&chunk); above = r.Number {
				sound = sound && r.Number <= above && uint64(r.Time) <= r.Number && r.Ino < v.State.NextIno
			}
			if !sound || chunk != "" {
				report("history: chunk %d of source %d is missing, malformed or out of order", index-1, s.id)
				break
			}
		}
	}
	if all := v.Count(headKey, lastKey); all != pairs || (all > 0 && !v.Has(headKey)) {
		report("history: it has %d pairs, but its head and sources account for %d", all, pairs)
	}
}
