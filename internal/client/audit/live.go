package audit

import (
	"maps"
	"slices"

	"bfsd/internal/core/fsop"
)

// live caches what the replicas have said about today's files. A question that it cannot answer yet
// gets an empty listing, and waits for fetch.
type live struct {
	listings map[fsop.Cursor]*listing
	wanted   []fsop.Cursor
}

// listing is an inode's directory, and its entries by inode. Those of a hard-linked file are its directories.
type listing struct {
	parent  uint64
	linked  bool // it has several names, and so no parent
	entries map[uint64][]string
}

// of returns the listing of an inode from a slot on: 0, or fsop.NoNames.
func (l *live) of(ino, slot uint64) *listing {
	key := fsop.Cursor{Ino: ino, Slot: slot}
	if l.listings[key] == nil {
		l.listings[key] = &listing{entries: map[uint64][]string{}}
		l.wanted = append(l.wanted, key)
	}
	return l.listings[key]
}

// dirsOf returns the directories with names of an inode, unless its only one is known.
func (l *live) dirsOf(ino, known uint64) []uint64 {
	if known != 0 {
		return []uint64{known}
	}
	own := l.of(ino, fsop.NoNames)
	if own.linked {
		return slices.Sorted(maps.Keys(l.of(ino, 0).entries))
	}
	if own.parent == 0 {
		return nil
	}
	return []uint64{own.parent}
}

func (l *live) fetch(with Ask) error {
	for len(l.wanted) > 0 {
		asked := slices.Clone(l.wanted[:min(len(l.wanted), fsop.ListManyMax)])
		r, err := ask[*fsop.ListManyResult](with, &fsop.ListMany{Lists: asked})
		if err != nil {
			return err
		}
		l.wanted = l.wanted[len(r.Lists):]
		for i, part := range r.Lists {
			into := l.listings[asked[i]]
			into.parent, into.linked = part.Parent, part.Status == fsop.OK && part.Parent == 0
			for _, e := range part.Names {
				into.entries[e.Ino] = append(into.entries[e.Ino], e.Name)
			}
			if rest := (fsop.Cursor{Ino: asked[i].Ino, Slot: part.Slot}); part.Status == fsop.OK && rest.Slot != fsop.NoNames {
				l.listings[rest] = into
				l.wanted = append(l.wanted, rest)
			}
		}
	}
	return nil
}
