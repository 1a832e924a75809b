package snapshots

import (
	"cmp"
	"errors"
	"slices"

	"bfsd/fsstate/fsop"
)

// Note names a file that a restore has not made what it was.
type Note struct {
	Why  fsop.RestoreException
	Type fsop.FileType
	Path string
}

// RestoreNotes returns the notes of the last restore, which was of a snapshot, by path. A live file
// that has been removed since has none. A cluster below fsop.LevelToday keeps no notes.
func RestoreNotes(with Ask, snapshot string) (notes []Note, err error) {
	live, then := newSide(with, ""), newSide(with, snapshot)
	for list := new(fsop.ListRestoreNotes); ; {
		r, err := ask[*fsop.ListRestoreNotesResult](with, list)
		if errors.Is(err, fsop.ErrNotUpgraded) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		for _, n := range r.Notes {
			in := live
			if n.Why == fsop.RestoreMissing {
				in = then
			}
			paths := in.pathsOf(n.File)
			if paths == nil { // it has moved since
				paths = in.pathsOf(fsop.FileRef{Ino: n.File.Ino, Type: n.File.Type})
			}
			for _, path := range paths {
				if path != unknown {
					notes = append(notes, Note{n.Why, n.File.Type, path})
				}
			}
		}
		list.From = r.Next
		if r.Next == 0 {
			break
		}
	}
	slices.SortFunc(notes, func(a, b Note) int { return cmp.Or(cmp.Compare(a.Why, b.Why), cmp.Compare(a.Path, b.Path)) })
	return notes, cmp.Or(live.err, then.err)
}
