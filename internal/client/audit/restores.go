package audit

import (
	"slices"

	"bfsd/fsstate/fsop"
)

// Restores is when restores have changed files.
type Restores struct {
	Times        []fsop.Time // in order
	DroppedUntil fsop.Time
}

// ReadRestores reads the records of restores alone.
func ReadRestores(with Ask) (r Restores, err error) {
	source, err := readSource(with, fsop.SourceRestores, func(record *fsop.Record) { r.Times = append(r.Times, record.Time) })
	r.DroppedUntil = source.DroppedUntil
	slices.Sort(r.Times)
	return r, err
}

// LastBefore returns the last time before t at which a restore may have changed a file; 0 if none.
func (r Restores) LastBefore(t fsop.Time) fsop.Time {
	earlier, _ := slices.BinarySearch(r.Times, t)
	if earlier == 0 {
		return min(t, r.DroppedUntil)
	}
	return r.Times[earlier-1]
}
