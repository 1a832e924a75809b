package audit

import (
	"maps"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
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

// apply brings the listings up to date with a record. A listing may have seen the change already.
func (l *live) apply(r *fsop.Record) {
	if r.Change > fsop.Replaced {
		return
	}
	lost, gained := links(r)
	if dir := l.listings[fsop.Cursor{Ino: lost.dir}]; dir != nil {
		dir.entries[r.Ino] = slices.DeleteFunc(dir.entries[r.Ino], func(name string) bool { return name == lost.name })
		if len(dir.entries[r.Ino]) == 0 {
			delete(dir.entries, r.Ino)
		}
	}
	if dir := l.listings[fsop.Cursor{Ino: gained.dir}]; dir != nil && !slices.Contains(dir.entries[r.Ino], gained.name) {
		dir.entries[r.Ino] = append(dir.entries[r.Ino], strings.Clone(gained.name))
	}
	delete(l.listings, fsop.Cursor{Ino: r.Ino, Slot: fsop.NoNames})
	if r.Type != fsop.TypeDirectory || r.Change != fsop.Renamed {
		delete(l.listings, fsop.Cursor{Ino: r.Ino})
	}
}

// trim empties the cache if it has more than so many listings and entries.
func (l *live) trim(limit int) {
	size := 0
	for key, cached := range l.listings {
		if key.Slot != 0 && key.Slot != fsop.NoNames { // only fetch needed it
			delete(l.listings, key)
			continue
		}
		size += 1 + len(cached.entries)
	}
	if size > limit {
		clear(l.listings)
	}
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
