package put

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"bfsd/internal/fsop"
)

// dir is a directory of the source together with its copy. While its entries are visited, only
// touched changes.
type dir struct {
	at     place // at.dir is nil for the directory above Target, which has no source
	depth  int
	source *source

	target    fsop.Handle
	missing   bool // there is no copy, and target is the nearest directory above
	inherits  bool // the copy may have a default list
	listed    map[string]*fsop.Attr
	listedAll bool        // the copy had no other entries than listed
	touched   atomic.Bool // the copy needs its time again
}

// place is a name in both trees.
type place struct {
	dir  *dir
	name string
}

// path returns the source's path of a place, for messages.
func (r *run) path(at place) string {
	var names []string
	for ; at.dir.at.dir != nil; at = at.dir.at {
		names = append(names, at.name)
	}
	slices.Reverse(names)
	return path.Join(r.Source, path.Join(names...))
}

// count adds the entries below a directory to Total. The copy names the errors.
func (r *run) count(parent *source, name string, depth int) {
	s, err := parent.open(name, true)
	if err != nil {
		return
	}
	defer s.close()
	_ = s.entries(r.ctx, func(name string, a fsop.Attr) {
		r.Total.add(1, weight(&a))
		if a.Type == fsop.TypeDirectory && depth < depthMax {
			r.count(s, name, depth+1)
		}
	})
}

// weight is the number of bytes by which a name advances Done.
func weight(a *fsop.Attr) uint64 { return min(a.Size, a.Used) / uint64(max(a.Nlink, 1)) }

// visit handles one name, with all that is below it.
func (r *run) visit(at place, isDir bool) error {
	s, err := at.dir.source.open(at.name, isDir)
	if err != nil {
		return err
	}
	defer s.close()
	s.uncounted = weight(&s.Attr)
	defer r.advance(s, s.uncounted)
	old, err := r.lookup(at)
	switch {
	case err != nil:
		return err
	case old != nil && old.Type != s.Type:
		return errOtherType
	case !isDir:
		return r.file(at, s, old)
	case at.dir.depth > depthMax:
		return fmt.Errorf("left out, because it is over %d directories deep", depthMax)
	case r.top != nil && s.Ino == r.top.Ino && s.Atime == r.top.Atime: // no read changes that time
		return errors.New("left out, because it is the target itself")
	}
	return r.directory(at, s, old)
}

func (r *run) advance(s *source, bytes uint64) {
	bytes = min(bytes, s.uncounted)
	s.uncounted -= bytes
	r.Done.add(0, bytes)
}

// directory copies a directory and its entries. old is nil if the target lacks it.
func (r *run) directory(at place, s *source, old *fsop.Attr) error {
	if err := s.describe(); err != nil {
		return err
	}
	r.tellLosses(at, s.lost...)
	d := &dir{at: at, depth: at.dir.depth + 1, source: s, inherits: s.lists.Default != "", listedAll: true}
	var err error
	have := old
	switch {
	case old != nil:
		err = r.list(d, handle(old))
	case r.Mode == Copy:
		have, err = r.create(at, s, s.settings())
	default:
		d.target, d.missing = at.dir.target, true
		if err := r.differs(at, s, "missing"); err != nil {
			return err
		}
		return r.visitAll(d)
	}
	if err != nil {
		return err
	}
	d.target = handle(have)
	if d.depth == 1 {
		r.top = have
	}
	meanwhile := *s
	if old != nil && r.Mode == Copy { // the old mode may be all that protects outdated entries
		meanwhile.Mode &^= 0o077 &^ old.Mode
	}
	opens := meanwhile.Mode != s.Mode
	changes, err := r.changes(&meanwhile, have)
	if err != nil {
		return err
	}
	if old == nil || opens || len(changes) > 0 {
		err = r.update(at, &meanwhile, changes)
	}
	if err != nil && r.Mode != Check {
		return err // its entries might be open to others
	}
	err = cmp.Or(r.visitAll(d), err)
	last := fsop.SetAttrs{Mtime: s.settings().Mtime}
	if opens {
		last.Mode = &s.Mode
	}
	if opens || d.touched.Load() {
		err = cmp.Or(err, r.do(&fsop.SetAttr{Object: d.target, Set: last}))
	}
	return err
}

// visitAll visits the entries of a directory concurrently. A directory holds its turn while it
// waits for its entries, so none may wait for a turn.
func (r *run) visitAll(d *dir) error {
	var visits sync.WaitGroup
	defer visits.Wait()
	return d.source.entries(r.ctx, func(name string, a fsop.Attr) {
		at, isDir := place{d, name}, a.Type == fsop.TypeDirectory
		turns := r.files
		var hasTurn bool
		if isDir {
			turns = r.dirs
			hasTurn = turns.TryAcquire(1)
		} else {
			hasTurn = turns.Acquire(r.ctx, 1) == nil
		}
		if !hasTurn {
			r.finish(at, r.visit(at, isDir))
			return
		}
		visits.Go(func() {
			defer turns.Release(1)
			r.finish(at, r.visit(at, isDir))
		})
	})
}
