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
	h := &reader{with: with, from: fsop.SourceRestores}
	err = h.catchUp()
	if err != nil {
		return r, err
	}
	r.DroppedUntil = sourceOf(h.head, h.from).DroppedUntil
	for moment := range h.records {
		r.Times = append(r.Times, h.at(moment).Time)
	}
	slices.Sort(r.Times)
	return r, nil
}

// LastBefore returns the last time before t at which a restore may have changed a file; 0 if none.
func (r Restores) LastBefore(t fsop.Time) fsop.Time {
	earlier, _ := slices.BinarySearch(r.Times, t)
	if earlier == 0 {
		return min(t, r.DroppedUntil)
	}
	return r.Times[earlier-1]
}
