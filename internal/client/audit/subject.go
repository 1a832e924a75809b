package audit

import (
	"maps"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
)

// subject is the inodes to which a path leads by the names of any time, and the directories above
// them. So a search follows a file through its own renames, and through those of its directories.
type subject struct {
	at, above map[uint64]bool
	name      string // the path's last, or the first that leads nowhere
}

func (h *reader) subjectOf(path string) (s subject, err error) {
	s = subject{at: map[uint64]bool{root: true}, above: map[uint64]bool{}}
	for name, rest := fsop.CutPath(path); name != "" && err == nil && len(s.at) > 0; name, rest = fsop.CutPath(rest) {
		dirs := s.at
		maps.Copy(s.above, dirs)
		s.at, s.name = map[uint64]bool{}, name
		err = h.settle(func() {
			for dir := range dirs {
				for ino, names := range h.live.of(dir, 0).entries {
					if slices.Contains(names, name) {
						s.at[ino] = true
					}
				}
			}
		})
		for _, c := range h.chunks {
			if !strings.Contains(c.Records, name) {
				continue
			}
			for r := new(fsop.Record); r.Cut(&c.Records); {
				if (r.Name == name && dirs[r.Dir]) || (r.ToName == name && dirs[r.ToDir]) {
					s.at[r.Ino] = true
				}
			}
		}
	}
	return s, err
}

// concerns reports whether a record changes the subject or something below it, or moves it, and by
// which name. Before a gap it goes by what is known. A file with too many names always counts.
func (h *reader) concerns(s subject, r *fsop.Record, moment int) (by link, does bool) {
	by = link{r.Dir, r.Name}
	if s.at[root] || r.Change == fsop.Commanded {
		return by, r.Change != fsop.Commanded
	}
	if r.Dir == 0 {
		does = h.eachLink(r.Ino, moment, h.head.AuditLog.Lost, 0, true, func(l link) bool {
			if (l.name == s.name && s.above[l.dir]) || h.within(s, l.dir, moment, depthMax) {
				by = l
			}
			return by.dir == 0
		})
	}
	does = does || s.at[r.Ino] || (s.above[r.Ino] && r.Change == fsop.Renamed)
	return by, does || h.within(s, r.Dir, moment, depthMax) || h.within(s, r.ToDir, moment, depthMax)
}

// within reports whether a directory is the subject or below it. One that is too deep always counts.
func (h *reader) within(s subject, dir uint64, moment, levels int) bool {
	if dir <= root || s.at[dir] || levels == 0 {
		return dir > root
	}
	is, known := h.dirsWithin[dir]
	if !known {
		is = h.within(s, h.linkAt(dir, moment, h.head.AuditLog.Moved, 0, false).dir, moment, levels-1)
		if gap := h.movedBefore(moment); !is && gap != h.head.AuditLog.Moved { // also by the path that is shown
			is = h.within(s, h.linkAt(dir, moment, gap, 0, false).dir, moment, levels-1)
		}
		h.dirsWithin[dir] = is
	}
	return is
}
