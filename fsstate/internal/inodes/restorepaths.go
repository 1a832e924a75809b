package inodes

import (
	"cmp"
	"slices"
	"strings"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
)

// pathNames returns the components of a path; ok is false unless it is absolute, and free of "."
// and "..".
func pathNames(path string) (names []string, ok bool) {
	names = strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	invalid := func(name string) bool { return fsop.IsDot(name) || fsop.CheckName(name) != nil }
	return names, strings.HasPrefix(path, "/") && len(path) <= fsop.PathMax && !slices.ContainsFunc(names, invalid)
}

// follow looks up names from the root. It returns the last inode that it has reached, and the path
// of the names that it has tried.
func (v View) follow(names []string) (at Inode, path string, s fsop.Status) {
	if !v.Inode(layout.RootIno, &at) {
		return at, "/", fsop.EIO
	}
	for _, name := range names {
		if at.Type != fsop.TypeDirectory {
			return at, path, fsop.ENOTDIR
		}
		path += "/" + name
		dir := at
		if s = v.Search(&fsop.Cred{}, &dir, name, &at); s != fsop.OK {
			return dir, path, s
		}
	}
	return at, path, fsop.OK
}

// checkPaths returns the inode to restore, or says in r what is wrong with a path.
func (v View) checkPaths(l *Layer, o *fsop.RestoreOrder, r *fsop.CommandSnapshotsResult) (source uint64) {
	names, ok := pathNames(o.Path)
	if !ok {
		r.Status, r.Failed = fsop.EINVAL, fsop.Clipped(o.Path)
		return 0
	}
	n, path, s := v.Of(l).follow(names)
	if s != fsop.OK {
		job, _ := v.restore()
		if last := v.restoreOrder(&job); o.Snapshot != last.Undo || o.Path != cmp.Or(last.To, last.Path) || o.To != "" {
			r.Status, r.Failed = s, path
		}
		return 0
	}
	if o.To != "" {
		if names, ok = pathNames(o.To); !ok {
			r.Status, r.Failed, r.Live = fsop.EINVAL, fsop.Clipped(o.To), true
			return 0
		}
	}
	_, path, s = v.follow(names)
	switch {
	case o.To != "" && s == fsop.OK:
		r.Status, r.Failed, r.Live = fsop.EEXIST, "/"+strings.Join(names, "/"), true
	case s == fsop.OK, s == fsop.ENOENT && (o.To == "" || strings.Count(path, "/") == len(names)):
	default:
		r.Status, r.Failed, r.Live = s, path, true
	}
	if left := v.exportLeft(l, o); r.Status == fsop.OK && left != "" && !o.Open {
		r.Status, r.Failed = fsop.EXDEV, left
	}
	return n.Ino
}

// exportLeft returns the path of an export whose files a restore would put into another; "" if
// there is none. A directory that is still there after the end of its export does not count: an
// operator has opened it already.
func (v View) exportLeft(l *Layer, o *fsop.RestoreOrder) string {
	now, then := v.State.Policy, v.Of(l).FormerPolicy()
	if now == nil {
		return ""
	}
	from := then.exportAt(o.Path)
	for _, e := range then.Exports {
		ended := !slices.ContainsFunc(now.Exports, func(o fsop.Export) bool { return o.Path == e.Path }) && !v.Has(layout.InodeKey(e.Dir))
		if ended && (e.Path == from || isBelow(e.Path, o.Path)) {
			return e.Path
		}
	}
	if o.To == "" {
		return ""
	}
	from, to := now.exportAt(o.Path), now.exportAt(o.To)
	for _, e := range now.Exports {
		if e.Path != to && (e.Path == from || isBelow(e.Path, o.Path)) {
			return e.Path
		}
	}
	return ""
}

// isBelow reports whether a path is top, or goes through it.
func isBelow(path, top string) bool {
	names, _ := pathNames(path)
	above, _ := pathNames(top)
	return len(names) >= len(above) && slices.Equal(names[:len(above)], above)
}

// exportAt returns the path of the export that a path belongs to; "" if there is none.
func (p *Policy) exportAt(path string) (export string) {
	for _, e := range p.Exports {
		if isBelow(path, e.Path) && len(e.Path) > len(export) {
			export = e.Path
		}
	}
	return export
}
