package audit

import (
	"cmp"
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
)

const (
	root = 1
	// Bounds of the directories above a record, and of the hard links that are tried for its name.
	depthMax = 1024
	linksMax = 64
)

// link is a name in a directory. Either may be unknown.
type link struct {
	dir  uint64
	name string
}

// links returns the names that a record takes from its inode, and gives to it.
func links(r *fsop.Record) (lost, gained link) {
	if r.Change <= fsop.Linked {
		return link{}, link{r.Dir, r.Name}
	}
	return link{r.Dir, r.Name}, link{r.ToDir, r.ToName}
}

// eachLink yields the names of an inode at a moment: the last one that it had got, those that it lost
// later, and today's. Records up to the number gap may be missing, so they are certain only after
// it. dir is the inode's directory, if known. Unless named is set, directories suffice. It reports
// whether it has stopped early, because of yield or of too many names.
func (h *reader) eachLink(ino uint64, moment int, gap, dir uint64, named bool, yield func(link) bool) (stopped bool) {
	events := h.naming[ino]
	next, _ := slices.BinarySearch(events, moment)
	if next > 0 {
		r := h.at(events[next-1])
		if _, gained := links(&r); gained.dir != 0 && r.Number > gap && !yield(gained) {
			return true
		}
	}
	var later []link
	for _, event := range events[next:] {
		r := h.at(event)
		lost, gained := links(&r)
		if len(later) == linksMax || (lost.dir != 0 && !slices.Contains(later, lost) && !yield(lost)) {
			return true
		}
		later = append(later, gained)
	}
	dirs := h.live.dirsOf(ino, dir)
	for _, in := range dirs[:min(len(dirs), linksMax)] {
		names := []string{""}
		if named {
			names = h.live.of(in, 0).entries[ino]
		}
		for _, name := range names {
			if !slices.Contains(later, link{in, name}) && !yield(link{in, name}) {
				return true
			}
		}
	}
	return len(dirs) > linksMax
}

// linkAt returns the first of eachLink.
func (h *reader) linkAt(ino uint64, moment int, gap, dir uint64, named bool) link {
	first := link{dir: dir}
	h.eachLink(ino, moment, gap, dir, named, func(l link) bool {
		first = l
		return false
	})
	return first
}

func unknown(ino uint64) string { return fmt.Sprintf("<inode %d>", ino) }

// path returns the path of an inode by one of its names. It looks for so many directories above.
func (h *reader) path(ino uint64, l link, moment, levels int) string {
	if l.name == "" {
		l.name = unknown(ino)
	}
	switch {
	case ino == root:
		return "/"
	case l.dir == 0:
		return l.name
	case l.dir == root:
		return "/" + l.name
	case levels == 0:
		return unknown(l.dir) + "/" + l.name
	}
	above, known := h.dirPaths[l.dir]
	if !known {
		h.dirPaths[l.dir] = unknown(l.dir) // guesses may form a circle
		above = h.path(l.dir, h.linkAt(l.dir, moment, h.movedBefore(moment), 0, true), moment, levels-1)
		if len(above) > fsop.PathMax {
			above = unknown(l.dir)
		}
		h.dirPaths[l.dir] = above
	}
	return above + "/" + l.name
}

// movedBefore returns the gap that outdates the earlier names of directories at a moment. Before
// the last missing move no name is certain, and those are the best guess.
func (h *reader) movedBefore(moment int) uint64 {
	if moment < len(h.records) && h.records[moment].number <= h.head.AuditLog.Moved {
		return 0
	}
	return h.head.AuditLog.Moved
}

// gapOf returns the number of the last missing record that may have renamed a record's inode.
func (h *reader) gapOf(r *fsop.Record) uint64 {
	if r.Type == fsop.TypeDirectory {
		return h.head.AuditLog.Moved
	}
	return h.head.AuditLog.Lost
}

// uncertain reports whether missing records could make a record's paths wrong.
func (h *reader) uncertain(r *fsop.Record) bool {
	name := r.Name == "" && r.Number <= h.gapOf(r)
	above := max(r.Dir, r.ToDir) > root && r.Number <= h.head.AuditLog.Moved
	return r.Ino != root && (name || above)
}

// paths returns where a record's inode was, and where a rename took it. l is its name, as far as known.
func (h *reader) paths(r *fsop.Record, l link, moment int) (path, to string) {
	gap := h.gapOf(r)
	if r.Number <= gap {
		gap = 0
	}
	if l.name == "" && r.Ino != root {
		l = h.linkAt(r.Ino, moment, gap, r.Dir, true)
		l.dir = cmp.Or(r.Dir, l.dir) // the record knows better than a guess
	}
	if r.Change == fsop.Renamed {
		to = h.path(r.Ino, link{r.ToDir, r.ToName}, moment, depthMax)
	}
	return h.path(r.Ino, l, moment, depthMax), to
}
