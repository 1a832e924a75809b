package fsstate

import (
	"cmp"
	"slices"
	"strings"
)

// pathNames returns the components of a path; ok is false unless it is absolute, and free of "." and "..".
func pathNames(path string) (names []string, ok bool) {
	names = strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	invalid := func(name string) bool { return isDot(name) || checkName(name) != nil }
	return names, strings.HasPrefix(path, "/") && len(path) <= PathMax && !slices.ContainsFunc(names, invalid)
}

// follow looks up names from the root. It returns the last inode that it has reached, and the path of the names that it has tried.
func (v view) follow(names []string) (at inode, path string, s Status) {
	if !v.inode(rootIno, &at) {
		return at, "/", EIO
	}
	for _, name := range names {
		if at.typ != TypeDirectory {
			return at, path, ENOTDIR
		}
		path += "/" + name
		dir := at
		if s = v.search(&Cred{}, &dir, name, &at); s != OK {
			return dir, path, s
		}
	}
	return at, path, OK
}

// checkPaths returns the inode to restore, or says in r what is wrong with a path.
func (v view) checkPaths(l *layer, o *RestoreOrder, r *CommandSnapshotsResult) (source uint64) {
	names, ok := pathNames(o.Path)
	if !ok {
		r.Status, r.Failed = EINVAL, clipped(o.Path)
		return 0
	}
	n, path, s := v.of(l).follow(names)
	if s != OK {
		job, _ := v.restore()
		if last := v.restoreOrder(&job); o.Snapshot != last.Undo || o.Path != cmp.Or(last.To, last.Path) || o.To != "" {
			r.Status, r.Failed = s, path
		}
		return 0
	}
	if o.To != "" {
		if names, ok = pathNames(o.To); !ok {
			r.Status, r.Failed, r.Live = EINVAL, clipped(o.To), true
			return 0
		}
	}
	_, path, s = v.follow(names)
	switch {
	case o.To != "" && s == OK:
		r.Status, r.Failed, r.Live = EEXIST, "/"+strings.Join(names, "/"), true
	case s == OK, s == ENOENT && (o.To == "" || strings.Count(path, "/") == len(names)):
	default:
		r.Status, r.Failed, r.Live = s, path, true
	}
	if left := v.exportLeft(l, o); r.Status == OK && left != "" && !o.Open {
		r.Status, r.Failed = EXDEV, left
	}
	return n.ino
}

// exportLeft returns the path of an export whose files a restore would put into another; "" if there is none. A directory that is still there
// after the end of its export does not count: an operator has opened it already.
func (v view) exportLeft(l *layer, o *RestoreOrder) string {
	now, then := v.super.policy, v.of(l).formerPolicy()
	if now == nil {
		return ""
	}
	from := then.exportAt(o.Path)
	for _, e := range then.Exports {
		ended := !slices.ContainsFunc(now.Exports, func(o Export) bool { return o.Path == e.Path }) && !v.Has(inodeKey(e.Dir))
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
func (p *policy) exportAt(path string) (export string) {
	for _, e := range p.Exports {
		if isBelow(path, e.Path) && len(e.Path) > len(export) {
			export = e.Path
		}
	}
	return export
}
