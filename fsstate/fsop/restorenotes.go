package fsop

// LevelToday is the level from which
//
//   - a reader of a snapshot also needs today's permission (inodes/today.go), for which versions
//     record what has become of their files (inodes/fate.go),
//   - a restore's copy at another path is no more open than its source (restore/copyrights.go),
//   - a restore keeps what users change while it runs (restore/meanwhile.go), and names its
//     exceptions (ListRestoreNotes),
//   - all snapshots have narrow inode numbers (inodes/numbers.go),
//   - a Fill may name an object in a snapshot (fsstate/sight.go). Earlier levels answer ESTALE.
//
// Caches of release 0.11 are not concerned: they have nothing of snapshots.
const LevelToday FeatureLevel = 11

// ListRestoreNotes reads a bounded part of the notes of the last restore. It is for operators.
type ListRestoreNotes struct {
	From uint64 // 0, or the Next of the last result
}

// ListRestoreNotesResult answers ListRestoreNotes.
type ListRestoreNotesResult struct {
	Head
	Notes []RestoreNote
	Next  uint64 // 0 after the last
}

// RestoreNote names a file that a restore has not made what it was in the snapshot.
type RestoreNote struct {
	Why  RestoreException
	File FileRef
}

// RestoreException is the reason for a RestoreNote.
type RestoreException uint8

// The first two count as RestoreProgress.Skipped.
const (
	// RestoreKept is a live file that a user has changed meanwhile, or that is in an old one's way.
	RestoreKept RestoreException = iota + 1
	// RestoreMissing is a file of the snapshot that has not returned.
	RestoreMissing
	// RestoreClosed is a live copy that only its owner may use, because its source is closed.
	RestoreClosed
)

// Kind implements Args.
func (*ListRestoreNotes) Kind() Kind { return KindListRestoreNotes }
