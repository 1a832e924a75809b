package audit

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
)

// batch is how many records share their rounds of listings.
const batch = 1 << 15

// Query selects records.
type Query struct {
	Path    string // absolute; "": also commands
	Since   fsop.Time
	Wants   func(*Entry) bool // the entry has no paths yet
	NoPaths bool              // entries need none

	// Begin, unless nil, tells a Search's caller before the first entry which records are missing.
	Begin func(*fsop.GetAuditLogResult)
}

// Entry is a record with the paths of its time.
type Entry struct {
	fsop.Record
	Source    fsop.AuditLogSource
	Path, To  string
	Uncertain bool // records are missing, so the paths are only the best known
	Merged    bool // from a Follower: a later change that shares this record, with its own time and path
}

// UnknownPathError says that neither today's files nor the records have a name of a path.
type UnknownPathError struct{ Name string }

func (e *UnknownPathError) Error() string {
	return fmt.Sprintf("the cluster has no %s on that path, neither now nor in the audit log", terminal.Quote(e.Name))
}

func newReader(with Ask, after uint64) *reader {
	return &reader{with: with, newest: after, naming: map[uint64][]int{}, live: live{listings: map[fsop.Cursor]*listing{}}}
}

// newLister returns a reader of today's files, which reads no records.
func newLister(with Ask) *reader {
	h := newReader(with, ^uint64(0))
	h.head = new(fsop.GetAuditLogResult)
	return h
}

// Search calls yield for the selected records, the oldest first. The result tells which records
// were dropped, also with an UnknownPathError.
func Search(with Ask, q Query, yield func(*Entry) error) (*fsop.GetAuditLogResult, error) {
	h := newReader(with, uint64(max(q.Since, 1)-1)) // no number is below its time
	if q.Path != "" {                               // the file may have left the path earlier
		h.newest = 0
	} else if q.NoPaths {
		h.naming = nil
	}
	err := h.catchUp()
	if err != nil {
		return nil, err
	}
	head, count := h.head, len(h.records)
	if q.Begin != nil {
		q.Begin(head)
	}
	s, err := h.subjectOf(q.Path)
	known := len(s.at) > 0
	if err == nil {
		err = h.each(&q, s, head, count, func(e *Entry, _ int) error {
			known = known || e.Name == path.Base(q.Path)
			return yield(e)
		})
	}
	if err == nil && !known {
		return head, &UnknownPathError{s.name}
	}
	return head, err
}

// each calls yield for the selected ones of the first count records, with their moments.
func (h *reader) each(q *Query, s subject, head *fsop.GetAuditLogResult, count int, yield func(*Entry, int) error) error {
	var entries []Entry
	var moments []int
	for first := 0; first < count; first += batch {
		err := h.settle(func() {
			entries, moments = entries[:0], moments[:0]
			for moment := first; moment < min(first+batch, count); moment++ {
				entries = append(entries, h.entryAt(head, moment))
				e := &entries[len(entries)-1]
				if h.selects(q, s, e, moment) {
					moments = append(moments, moment)
				}
				entries = entries[:len(moments)]
				if e.MovesDirectory(e.Source.ID) || h.movedBefore(moment) != h.movedBefore(moment+1) {
					h.forgetDirs()
				}
			}
		})
		for i := 0; i < len(entries) && err == nil; i++ {
			err = yield(&entries[i], moments[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *reader) entryAt(head *fsop.GetAuditLogResult, moment int) Entry {
	return Entry{Record: h.at(moment), Source: sourceOf(head, h.chunks[h.records[moment].chunk].Source)}
}

// selects reports whether a query wants an entry, and then gives it its paths.
func (h *reader) selects(q *Query, s subject, e *Entry, moment int) bool {
	if e.Time < q.Since || !q.Wants(e) {
		return false
	}
	by, concerned := h.concerns(s, &e.Record, moment)
	if len(s.at) == 0 && e.Change != fsop.Commanded && e.Name == path.Base(q.Path) {
		// A directory whose name is lost may be the one that the path lacks.
		where, _ := h.paths(&e.Record, by, moment)
		concerned = concerned || !path.IsAbs(where)
	}
	if concerned && !q.NoPaths {
		e.Uncertain = h.uncertain(&e.Record)
		e.Path, e.To = h.paths(&e.Record, by, moment)
	}
	return concerned || q.Path == ""
}

func sourceOf(head *fsop.GetAuditLogResult, id fsop.Source) fsop.AuditLogSource {
	i, found := slices.BinarySearchFunc(head.Sources, id, func(s fsop.AuditLogSource, id fsop.Source) int { return cmp.Compare(s.ID, id) })
	if !found {
		return fsop.AuditLogSource{ID: id}
	}
	return head.Sources[i]
}

// Lock is a lock with the path of its file.
type Lock struct {
	fsop.LockInfo
	Path string
}

// Locks returns the locks and waiters at or below a path, by path, and the holders first.
func Locks(with Ask, path string) (locks []Lock, err error) {
	var all []fsop.LockInfo
	for part, more := new(fsop.ListLocksResult), true; more; more = part.Next != [2]uint64{} {
		part, err = ask[*fsop.ListLocksResult](with, &fsop.ListLocks{From: part.Next})
		if err != nil {
			return nil, err
		}
		all = append(all, part.Locks...)
	}
	h := newLister(with)
	s, err := h.subjectOf(path)
	if err != nil {
		return nil, err
	}
	if len(s.at) == 0 {
		return nil, &UnknownPathError{s.name}
	}
	err = h.settle(func() {
		locks = locks[:0]
		for _, l := range all {
			r := &fsop.Record{Number: h.newest, Ino: l.Ino}
			if by, concerned := h.concerns(s, r, 0); concerned {
				found, _ := h.paths(r, by, 0)
				locks = append(locks, Lock{l, found})
			}
		}
	})
	slices.SortStableFunc(locks, func(a, b Lock) int { return cmp.Compare(a.Path, b.Path) })
	return locks, err
}
