package restore

import (
	"cmp"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// pathNames returns the components of a path; ok is false unless it is absolute, and free of "."
// and "..".
func pathNames(path string) (names []string, ok bool) {
	names = strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	invalid := func(name string) bool { return fsop.IsDot(name) || fsop.CheckName(name) != nil }
	return names, strings.HasPrefix(path, "/") && len(path) <= fsop.PathMax && !slices.ContainsFunc(names, invalid)
}

// checkPaths returns the inode to restore, or says in r what is wrong with a path.
func checkPaths(v inodes.View, l *inodes.Layer, o *fsop.RestoreCommand, r *fsop.CommandSnapshotsResult) (source uint64) {
	names, ok := pathNames(o.Path)
	if !ok {
		r.Status, r.Failed = fsop.EINVAL, fsop.Clipped(o.Path)
		return 0
	}
	if sealed := sealTouched(v, o); sealed != "" {
		r.Status, r.Failed = fsop.EROFS, sealed
		return 0
	}
	n, tried, s := v.Of(l).Follow(o.Path)
	if s != fsop.OK {
		job, _ := load(v)
		if last := restoreCommand(v, &job); o.Snapshot != last.Undo || o.Path != cmp.Or(last.To, last.Path) || o.To != "" {
			r.Status, r.Failed = s, "/"+strings.Join(names[:tried], "/")
		}
		return 0
	}
	if o.To != "" {
		if names, ok = pathNames(o.To); !ok {
			r.Status, r.Failed, r.Live = fsop.EINVAL, fsop.Clipped(o.To), true
			return 0
		}
	}
	_, tried, s = v.Follow(cmp.Or(o.To, o.Path))
	switch {
	case o.To != "" && s == fsop.OK:
		r.Status, r.Failed, r.Live = fsop.EEXIST, "/"+strings.Join(names, "/"), true
	case s == fsop.OK, s == fsop.ENOENT && (o.To == "" || tried == len(names)):
	default:
		r.Status, r.Failed, r.Live = s, "/"+strings.Join(names[:tried], "/"), true
	}
	if left := exportLeft(v, l, o); r.Status == fsop.OK && left != "" && !o.Open {
		r.Status, r.Failed = fsop.EXDEV, left
	}
	return n.Ino
}

// sealTouched returns the path of a write-once directory in which a restore could change files; ""
// if there is none. A copy at another path only adds files.
func sealTouched(v inodes.View, o *fsop.RestoreCommand) string {
	if o.To != "" {
		return ""
	}
	var nearest *fsop.Seal
	for _, s := range v.Seals() {
		if s.Protects() && isBelow(s.Path, o.Path) {
			return s.Path
		}
		if isBelow(o.Path, s.Path) && (nearest == nil || len(s.Path) > len(nearest.Path)) {
			nearest = &s
		}
	}
	if nearest.Protects() {
		return nearest.Path
	}
	return ""
}

// exportLeft returns the path of an export whose files a restore would put into another; "" if
// there is none. A directory that is still there after the end of its export does not count: an
// operator has opened it already.
func exportLeft(v inodes.View, l *inodes.Layer, o *fsop.RestoreCommand) string {
	now, then := v.State.Policy, v.Of(l).FormerPolicy()
	if now == nil {
		return ""
	}
	from := exportAt(then, o.Path)
	for _, e := range then.Exports {
		ended := !slices.ContainsFunc(now.Exports, func(o fsop.Export) bool { return o.Path == e.Path }) && !v.Has(layout.InodeKey(e.Dir))
		if ended && (e.Path == from || isBelow(e.Path, o.Path)) {
			return e.Path
		}
	}
	if o.To == "" {
		return ""
	}
	from, to := exportAt(now, o.Path), exportAt(now, o.To)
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
func exportAt(p *inodes.Policy, path string) (export string) {
	for _, e := range p.Exports {
		if isBelow(path, e.Path) && len(e.Path) > len(export) {
			export = e.Path
		}
	}
	return export
}
