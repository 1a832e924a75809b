package restore

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// A restore notes each file that it does not make what it was. The notes stay until the next one begins.

// notesMax bounds one answer.
const notesMax = 1024

func noteKey(why fsop.RestoreException, ino uint64) tree.Key {
	return tree.Key{Hi: layout.SnapshotTag, Lo: 15<<60 | uint64(why)<<fsop.InoBits | ino&fsop.InoLast}
}

var firstNoteKey, lastNoteKey = noteKey(0, 0), noteKey(fsop.RestoreClosed, fsop.InoLast)

// note records an exception, and counts it once.
func (j *restoring) note(why fsop.RestoreException, n *inodes.Inode) {
	if j.State.FeatureLevel < fsop.LevelToday {
		j.job.Progress.Skipped++
		return
	}
	if why != fsop.RestoreClosed && !j.View().Has(noteKey(why, n.Ino)) {
		j.job.Progress.Skipped++
	}
	note := fsop.RestoreNote{Why: why, File: fsop.FileRef{Ino: n.Ino, Type: n.Type, Parent: n.Parent}}
	j.Keys.Put(noteKey(why, n.Ino), fsop.AppendValue(nil, &note))
	j.budget -= inodes.CostOfChange
}

// ListNotes answers fsop.ListRestoreNotes.
func ListNotes(v inodes.View, a *fsop.ListRestoreNotes) *fsop.ListRestoreNotesResult {
	r := new(fsop.ListRestoreNotesResult)
	from := tree.Key{Hi: layout.SnapshotTag, Lo: min(max(a.From, firstNoteKey.Lo), lastNoteKey.Lo)}
	v.Scan(from, lastNoteKey, func(k tree.Key, b []byte) bool {
		if len(r.Notes) == notesMax {
			r.Next = k.Lo
			return false
		}
		var note fsop.RestoreNote
		if fsop.DecodeAll(b, &note) == nil {
			r.Notes = append(r.Notes, note)
		}
		return true
	})
	return r
}
