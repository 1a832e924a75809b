package auditlog

import (
	"bytes"
	"encoding/binary"

	"bfsd/fsstate/fsop"
)

const (
	// recentChunks is how many chunks of a source can stand for repetitions. It bounds a write's work.
	recentChunks = 64
	// recentRecords of one chunk can before LevelLastingAuditLog.
	recentRecords = 32
)

// repeats reports whether a record of the last minute stands for a new one. None does across a
// snapshot, so whatever differs from a snapshot has a later record.
func (t *Table) repeats(r *fsop.Record, s source) bool {
	if r.Change < fsop.Wrote || r.Change > fsop.Attributes {
		return false
	}
	// A follower finds shared records by the ctime, which a directory's entries change, too.
	if t.State.FeatureLevel >= fsop.LevelOwnRecords && (r.Type != fsop.TypeRegular || r.Change == fsop.Permissions) {
		return false
	}
	since := r.Time - fsop.Minute
	if l := t.State.Snapshots.Newest(); l != nil && l.Taken <= r.Time {
		since = max(since, l.Taken)
	}
	if t.State.FeatureLevel >= fsop.LevelLastingAuditLog {
		return t.View().continues(r, s, since)
	}
	chunk, old := t.View().chunk(s.id, s.next-1)
	for i := 0; i < recentRecords && old.Cut(&chunk) && since < old.Time && old.Time <= r.Time; i++ {
		if covers(&old, r) {
			return true
		}
	}
	return false
}

// continues reports whether a record after a time covers r, and no other caller's follows it.
func (v View) continues(r *fsop.Record, s source, since fsop.Time) bool {
	ino := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen64), r.Ino)
	for back := range min(s.next-s.first, recentChunks) {
		b, _ := v.Get(chunkKey(s.id, s.next-1-back))
		if !bytes.Contains(b, ino) { // far cheaper than decoding
			continue
		}
		for {
			var old fsop.Record
			texts, rest, ok := fsop.CutRecord(&old, b)
			if !ok {
				break
			}
			old.Machine, b = string(texts.Machine), rest
			switch {
			case old.Time <= since || old.Time > r.Time:
				return false
			case covers(&old, r):
				return true
			case old.Ino == r.Ino && (old.Change == fsop.Made || !sameCaller(&old, r)):
				return false
			}
		}
	}
	return false
}

func sameCaller(a, b *fsop.Record) bool { return a.UID == b.UID && a.Machine == b.Machine }

func covers(old, r *fsop.Record) bool {
	alike := old.Change == r.Change || (old.Change == fsop.Wrote && r.Change == fsop.Attributes)
	return alike && old.Ino == r.Ino && old.Dir == r.Dir && sameCaller(old, r)
}
