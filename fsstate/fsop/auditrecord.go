package fsop

import "encoding/binary"

// Change is the kind of a Record. The values are stored: append only.
type Change uint8

// The changes. Those up to Replaced give or take a name.
const (
	Made Change = iota
	Linked
	Renamed
	Removed
	Replaced // another file was renamed to its name
	Wrote
	Permissions // owner, group, mode or access control lists
	Attributes  // times or extended attributes
	Commanded   // Name is the operator, and ToName the command
)

// String returns the word that people read.
func (c Change) String() string {
	return [...]string{"made", "linked", "renamed", "removed", "replaced", "wrote", "permissions", "attributes", "command"}[c]
}

// Record is one change in the audit log.
type Record struct {
	// Number is the state's clock that never goes back. So it orders the records of all sources
	// without a counter, and is never below Time. The records of one operation share it.
	Number     uint64
	Time       Time
	Change     Change
	Type       FileType
	UID        uint32 // before squashing
	Machine    string
	Ino        uint64
	Dir, ToDir uint64 // Dir is 0 if a hard-linked file changes

	Name, ToName string
}

// MovesDirectory reports whether a source's record may give a directory another path. A restore
// removes the directory for that, and makes it again.
func (r *Record) MovesDirectory(of Source) bool {
	return r.Type == TypeDirectory && r.Change <= Replaced && (r.Change == Renamed || of == SourceRestores)
}

// Append appends the encoding of a record: varints, and then the strings.
func (r *Record) Append(b []byte) []byte {
	for _, n := range [...]uint64{
		r.Number, r.Number - uint64(r.Time), uint64(r.Change)<<3 | uint64(r.Type&7), uint64(r.UID), r.Ino, r.Dir, r.ToDir,
		uint64(len(r.Machine)), uint64(len(r.Name)), uint64(len(r.ToName)),
	} {
		b = binary.AppendUvarint(b, n)
	}
	return append(append(append(b, r.Machine...), r.Name...), r.ToName...)
}

// Cut decodes the first record of a chunk, and takes it off. It reports whether there is one.
func (r *Record) Cut(chunk *string) bool {
	texts, rest, ok := CutRecord(r, *chunk)
	if !ok {
		return false
	}
	r.Machine = texts.Machine
	r.Name, r.ToName = texts.Name, texts.ToName
	*chunk = rest
	return true
}

// RecordTexts are the strings of a Record, as parts of its chunk.
type RecordTexts[S string | []byte] struct{ Machine, Name, ToName S }

// CutRecord is Cut that leaves the strings out of r, so that a stored chunk needs no copy.
func CutRecord[S string | []byte](r *Record, s S) (texts RecordTexts[S], rest S, ok bool) {
	var n [10]uint64
	at := 0
	for i := range n {
		var value uint64
		for shift, b := 0, byte(0x80); b > 0x7f; shift += 7 {
			if at >= len(s) {
				return texts, rest, false
			}
			b = s[at]
			value |= uint64(b&0x7f) << (shift & 63)
			at++
		}
		n[i] = value
	}
	s = s[at:]
	*r = Record{Number: n[0], Time: Time(n[0] - n[1]), Change: Change(n[2] >> 3), Type: FileType(n[2] & 7), UID: uint32(n[3]), Ino: n[4], Dir: n[5], ToDir: n[6]}
	name, to, end := n[7], n[7]+n[8], n[7]+n[8]+n[9]
	if max(n[7], n[8], n[9], end) > uint64(len(s)) || r.Change > Commanded {
		return texts, rest, false
	}
	return RecordTexts[S]{s[:name], s[name:to], s[to:end]}, s[end:], true
}

// LevelOwnRecords is the level from which only a regular file's changes share a record, and no change
// of permissions does. Caches are not concerned.
const LevelOwnRecords FeatureLevel = 10
