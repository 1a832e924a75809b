package billyfs

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/go-git/go-billy/v5"

	"bfsd/fsstate/fsop"
)

const (
	linksMax = 40 // symbolic links in one path, as on Linux
	triesMax = 16 // of a call whose path others keep changing
)

// how says what a walk does with the names on its way.
type how struct {
	follow   bool         // a symbolic link at the end
	optional bool         // the last name may be missing
	enter    bool         // the last name is a directory like those before it
	mkdir    *fs.FileMode // of missing directories; nil: they are not made
	dangling bool         // they are also made in the targets of links
}

// creating leads to a new name. billy's file systems make its missing parents.
var creating = how{optional: true, mkdir: new(fs.ModePerm)}

// hidden is the error at a name that is to look missing, but cannot be made.
func (h how) hidden() error {
	if h.mkdir != nil {
		return syscall.EACCES
	}
	return syscall.ENOENT
}

// entry is a name in a directory, and its object.
type entry struct {
	dir    fsop.Handle
	name   string
	handle fsop.Handle
	attr   *fsop.Attr // nil if the name is missing

	// trail leads from the directory where absolute links begin to the object, both included.
	// Only walk sets it.
	trail []fsop.Handle
}

func (e entry) is(t fsop.FileType) bool { return e.attr != nil && e.attr.Type == t }

// at uses the entry at a path. If an object vanishes between two steps, it begins again.
func (f *FS) at(op, name string, h how, use func(entry) error) (err error) {
	for range triesMax {
		var e entry
		if e, err = f.walkFlushed(name, h); err == nil {
			err = use(e)
		}
		if !errors.Is(err, syscall.ESTALE) {
			break
		}
	}
	return pathError(op, name, err)
}

// clean makes a path relative to the root. Like billy's osfs, it removes ".." before any lookup.
func clean(name string) string { return path.Clean(strings.TrimLeft(name, "/")) }

func leavesRoot(name string) bool { return strings.HasPrefix(clean(name)+"/", "../") }

// root returns the trail to the top directory. Only that of a Sub has directories above it.
func (f *FS) root(h how) ([]fsop.Handle, error) {
	if f.parent == nil {
		return []fsop.Handle{f.mount.root}, nil
	}
	e, err := f.parent.walk(f.dir, how{enter: true, mkdir: h.mkdir})
	if f.isSub {
		return e.trail, err
	}
	return []fsop.Handle{e.handle}, err
}

// isDeadEnd reports whether the result of a lookup lets no path go on.
func isDeadEnd(e entry, err error) bool {
	if err != nil {
		return errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.EACCES)
	}
	return !e.is(fsop.TypeDirectory) && !e.is(fsop.TypeSymlink)
}

// walk resolves a path. It never looks up "..", so neither links nor renames lead above the root.
// In a Sub, the target of a link may pass through directories outside, but must end inside.
func (f *FS) walk(name string, h how) (entry, error) {
	if strings.ContainsRune(name, 0) {
		return entry{}, errInvalid
	}
	if leavesRoot(name) { // before a missing root is reported, or made
		return entry{}, billy.ErrCrossedBoundary
	}
	dirs, err := f.root(h)
	if err != nil {
		return entry{}, err
	}
	top, names := dirs[len(dirs)-1], strings.Split(clean(name), "/")
	for links, own := 0, len(names); ; { // the last own names come from no link
		linked := len(names) > own
		name, names = names[0], names[1:]
		own = min(own, len(names))
		if name == ".." {
			if dirs = dirs[:len(dirs)-1]; len(dirs) == 0 {
				return entry{}, billy.ErrCrossedBoundary
			}
		}
		if name == ".." || name == "" {
			name = "."
		}
		enter := len(names) > 0 || h.enter
		e, err := f.lookup(dirs[len(dirs)-1], name)
		if !slices.Contains(dirs, top) && isDeadEnd(e, err) { // the error must not tell what is there
			return entry{}, billy.ErrCrossedBoundary
		}
		if f.hidesSnapshots && e.handle.InSnapshot() {
			return entry{}, h.hidden()
		}
		if errors.Is(err, syscall.ENOENT) {
			if !enter && h.optional {
				return e, nil
			}
			if enter && h.mkdir != nil && (!linked || h.dangling) {
				e, err = f.mkdir(e, *h.mkdir)
			}
		}
		switch {
		case err != nil:
			return e, err
		case e.is(fsop.TypeSymlink) && (enter || h.follow):
			if links++; links > linksMax {
				return e, syscall.ELOOP
			}
			target, err := f.call.ReadLink(e.handle)
			if err != nil {
				return e, err
			}
			if path.IsAbs(target) {
				dirs = dirs[:1]
			}
			names = append(strings.Split(target, "/"), names...)
			continue
		case enter && !e.is(fsop.TypeDirectory):
			return e, syscall.ENOTDIR
		case name != ".":
			dirs = append(dirs, e.handle)
		}
		resolved := len(names) == own // no name of a link's target is left
		if resolved && !slices.Contains(dirs, top) {
			return entry{}, billy.ErrCrossedBoundary
		}
		if len(names) == 0 {
			e.trail = dirs
			return e, nil
		}
	}
}

func (f *FS) lookup(dir fsop.Handle, name string) (entry, error) {
	e := entry{dir: dir, name: name}
	r, err := Call[*fsop.LookupResult](f.call, &fsop.Lookup{Dir: dir, Name: name})
	if err != nil {
		return e, err
	}
	if e.handle, e.attr = r.Object, r.Attr; e.attr == nil {
		return e, syscall.EIO
	}
	return e, nil
}

// mkdir makes a directory, unless somebody else has just taken its name.
func (f *FS) mkdir(e entry, mode fs.FileMode) (entry, error) {
	err := f.call.do(&fsop.Mkdir{Dir: e.dir, Name: e.name, Set: f.initial(mode)})
	if err != nil && !errors.Is(err, syscall.EEXIST) {
		return e, err
	}
	return f.lookup(e.dir, e.name)
}
