package export

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// List answers fsop.ListExports.
func List(v inodes.View, who Caller) *fsop.ListExportsResult {
	r := new(fsop.ListExportsResult)
	for _, e := range v.Policy().Exports {
		if isFor(&e, who.Via) {
			r.Exports = append(r.Exports, fsop.ExportEntry{Path: e.Path, Machines: e.Machines})
		}
	}
	return r
}

// Resolve walks a path from the root. Paths outside the caller's exports give EACCES, whether they
// exist or not. The path down to an export needs no permission, as on every server that exports a
// directory below a closed one.
func Resolve(v inodes.View, who Caller, c *fsop.Cred, a *fsop.Resolve) *fsop.LookupResult {
	var at, next inodes.Inode
	if !v.Inode(layout.RootIno, &at) {
		return &fsop.LookupResult{Head: fsop.Head{Status: fsop.EIO}}
	}
	p := v.State.Policy
	cred, entered := fsop.Cred{}, p == nil
	if entered {
		cred = *c
	}
	failed := func(s fsop.Status) *fsop.LookupResult {
		if !entered {
			s = fsop.EACCES
		}
		return &fsop.LookupResult{Head: fsop.Head{Status: s}}
	}
	for path := a.Path; ; {
		if p != nil && p.Regions[at.Ino] != nil {
			export, ok := Find(p, at.Ino, who)
			if cred, entered = (fsop.Cred{}), ok; entered {
				cred = squash(export, *c)
			}
		}
		var name string
		if name, path = fsop.CutPath(path); name == "" {
			break
		}
		if at.Type != fsop.TypeDirectory {
			return failed(fsop.ENOTDIR)
		}
		if err := fsop.CheckName(name); err != nil {
			return failed(err.Status)
		}
		if p != nil && fsop.IsDot(name) {
			return failed(fsop.EINVAL) // the caller must resolve "." and ".." itself
		}
		if s := v.Search(&cred, &at, name, &next); s != fsop.OK {
			return failed(s)
		}
		at = next
	}
	if !entered {
		return failed(fsop.EACCES)
	}
	return &fsop.LookupResult{Object: at.Handle(), Attr: at.Attr()}
}
