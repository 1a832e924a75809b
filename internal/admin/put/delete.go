package put

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"

	"bfsd/internal/core/fsop"
)

var (
	errEmptySource = errors.New("it is empty, or all of it is excluded, so --delete is refused; is it mounted?")
	errIsSource    = errors.New("not deleted, because it is the source itself")
	errExported    = errors.New("not deleted, because it is exported; take it out of the export policy, or use --exclude")
	errEmptyExport = errors.New("this export is not emptied, because its source may be unmounted; mount that, or remove the copy's files by hand")
	errStays       = errors.New("the cluster has a directory under this name, with files that are excluded or cannot be deleted")
)

// refuseEmpty fails for a source that looks like a mount point without its disk, or a new disk.
func (r *run) refuseEmpty() error {
	top, empty := &dir{depth: 1}, true
	err := r.readWhole(r.root, func(name string, a fsop.Attr) {
		ofNewDisk := name == "lost+found" || name == ".snapshot"
		empty = empty && (ofNewDisk || r.Exclude.match(place{top, name}, a.Type == fsop.TypeDirectory))
	})
	if err == nil && empty {
		return errEmptySource
	}
	return err
}

// readWhole lists a directory of the source to its end, and leaves its own listing unread.
func (r *run) readWhole(s *source, visit func(string, fsop.Attr)) error {
	again, err := s.open(".", true)
	if err != nil {
		return err
	}
	defer again.close()
	return again.entries(r.ctx, visit)
}

// findExtras prunes an existing copy, if the run needs that. After an error the caller must not
// go below the directory.
func (r *run) findExtras(d *dir) error {
	if r.Delete {
		empty := true
		if err := r.readWhole(d.source, func(string, fsop.Attr) { empty = false }); err != nil {
			return err
		}
		if err := r.refuseMistakes(d, empty); err != nil {
			return err
		}
	}
	if r.Delete || r.Mode == Check || d.guarded {
		return r.prune(d)
	}
	return nil
}

// refuseMistakes fails if prune would empty an export, or would delete the source's own copy: rsync
// copies /home to / as /home.
func (r *run) refuseMistakes(d *dir, emptySource bool) error {
	exported, err := r.exported()
	if err != nil {
		return err
	}
	emptiesExport := emptySource && exported[d.target.Ino]
	ambiguous := d.depth == 1 && !strings.HasSuffix(r.Source, "/")
	if !emptiesExport && !ambiguous {
		return nil
	}
	var mistake error
	err = r.eachCopy(d, func(name string, old *fsop.Attr) {
		at, isDir := place{d, name}, old.Type == fsop.TypeDirectory
		switch {
		case r.Exclude.match(at, isDir):
		case emptiesExport:
			mistake = errEmptyExport
		case isDir && name == filepath.Base(r.Source) && r.isGone(at):
			mistake = fmt.Errorf("--delete would remove %q; name that as the target, or end the source with / if you mean it", at.below(r.Target))
		}
	})
	return errors.Join(mistake, err)
}

// prune handles the entries that only the copy of a directory has: all, if it has no source.
func (r *run) prune(d *dir) error {
	var removals sync.WaitGroup
	defer removals.Wait()
	return r.eachCopy(d, func(name string, old *fsop.Attr) {
		at, isDir := place{d, name}, old.Type == fsop.TypeDirectory
		switch {
		case r.Exclude.match(at, isDir):
			d.markStale()
		case !r.isGone(at):
		case !r.Delete:
			d.markStale()
			r.noteExtra(at)
		default:
			r.spawn(&removals, r.removals, isDir, func() { r.removeExtra(at, old) })
		}
	})
}

// removeExtra removes a name that the source lacks. As in rsync, a directory that stays for its
// excluded files is named, but fails no run.
func (r *run) removeExtra(at place, old *fsop.Attr) {
	err := r.remove(at, old)
	switch {
	case err == nil:
	case !errors.Is(err, errStays):
		r.finish(at, err)
	case at.dir.source != nil: // the topmost stands for those below it
		r.telling.Lock()
		defer r.telling.Unlock()
		r.Tell(fmt.Sprintf("%q: only in the cluster, and stays for files that are excluded or cannot be deleted", at.below(r.Target)))
	}
}

// isGone reports whether the source certainly has nothing to copy to a place.
func (r *run) isGone(at place) bool {
	if at.dir.source == nil {
		return true
	}
	isDir, err := at.dir.source.hasDir(at.name)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return r.Exclude.match(at, isDir)
}

// remove deletes a name of the target with all that is below it. Other modes than Copy name them.
func (r *run) remove(at place, old *fsop.Attr) error {
	var removal fsop.Args = &fsop.Remove{Dir: at.dir.target, Name: at.name}
	if old.Type == fsop.TypeDirectory {
		if err := r.removeEntries(at, old); err != nil {
			return err
		}
		removal = &fsop.Rmdir{Dir: at.dir.target, Name: at.name}
	}
	if r.Mode == Copy {
		at.dir.touched.Store(true)
		if err := r.do(removal); err != nil {
			return fmt.Errorf("deleting its copy: %w", err)
		}
	}
	r.noteExtra(at)
	return nil
}

func (r *run) removeEntries(at place, old *fsop.Attr) error {
	exported, err := r.exported()
	switch {
	case err != nil:
		return err
	case exported[old.Ino]:
		return errExported
	case r.root.is(old):
		return errIsSource
	case at.dir.depth > depthMax:
		return errTooDeep
	}
	d := &dir{at: at, depth: at.dir.depth + 1, target: handle(old)}
	if err := r.prune(d); err != nil {
		return err
	}
	if d.stale.Load() {
		return errStays
	}
	return nil
}

func (r *run) noteExtra(at place) {
	r.Extra.Add(1)
	r.telling.Lock()
	defer r.telling.Unlock()
	switch r.Mode {
	case Copy:
	case Check:
		r.Tell(fmt.Sprintf("%q: only in the cluster", at.below(r.Target)))
	case DryRun:
		r.Plan(fmt.Sprintf("would delete %q", at.below(r.Target)))
	}
}
