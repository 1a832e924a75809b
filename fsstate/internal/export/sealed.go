package export

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// MayChange refuses a change to files that would alter, remove or move a sealed file, or take a file
// across the border of a seal. The clocks must have advanced to its time.
func MayChange(v inodes.View, o *fsop.Op) fsop.Status {
	if len(v.Seals()) == 0 {
		return fsop.OK
	}
	_, removes := o.Args.(*fsop.Remove)
	for _, t := range fsop.TargetsOf(o.Args) {
		var n inodes.Inode
		if !load(v, &o.Cred, t, &n) {
			continue
		}
		// A client gives such a name to a temporary file that is removed while it is open.
		leftover := removes && fsop.Silly(t.Name) && n.Nlink == 1
		if !leftover && v.SealedBy(&n) != nil {
			return fsop.EPERM
		}
	}
	switch a := o.Args.(type) {
	case *fsop.Rename:
		return mayMove(v, &o.Cred, fsop.Target{Object: a.FromDir, Name: a.FromName}, a.ToDir)
	case *fsop.Link:
		return mayMove(v, &o.Cred, fsop.Target{Object: a.Object}, a.Dir)
	}
	return fsop.OK
}

// mayMove decides whether an object may get a name in a directory. EXDEV makes mv copy instead. A
// write-once directory keeps its name, or the paths below it could get other contents.
func mayMove(v inodes.View, c *fsop.Cred, source fsop.Target, to fsop.Handle) fsop.Status {
	var n, dir inodes.Inode
	if !load(v, c, source, &n) || v.LoadDir(to, &dir) != fsop.OK {
		return fsop.OK
	}
	isDir := n.Type == fsop.TypeDirectory
	if !isDir && n.Parent == dir.Ino {
		return fsop.OK
	}
	seal := v.SealOf(&n)
	if seal != v.SealOf(&dir) || (isDir && seal.Protects()) {
		return fsop.EXDEV
	}
	return fsop.OK
}

// load reads a target. If it cannot, the operation fails by itself, and tells a caller who may not
// search the directory nothing about its names.
func load(v inodes.View, c *fsop.Cred, t fsop.Target, n *inodes.Inode) bool {
	if t.Name == "" {
		return v.Load(t.Object, n) == fsop.OK
	}
	var dir inodes.Inode
	return !fsop.IsDot(t.Name) && v.LoadDir(t.Object, &dir) == fsop.OK && v.Search(c, &dir, t.Name, n) == fsop.OK
}

// FindSeal answers fsop.FindSeal.
func FindSeal(v inodes.View, c *fsop.Cred, a *fsop.FindSeal) *fsop.FindSealResult {
	var n inodes.Inode
	if !load(v, c, a.Target, &n) {
		return new(fsop.FindSealResult)
	}
	s := v.SealedBy(&n)
	if s == nil {
		return new(fsop.FindSealResult)
	}
	return &fsop.FindSealResult{Path: s.Path, Until: n.Ctime + s.Keep}
}

// MayBegin refuses seals that would break the invariant of inodes/seal.go: each highest directory
// must have been a highest one before, or hold no file outside those. It returns the path that fails.
func MayBegin(v inodes.View, seals []fsop.Seal) (failed string, s fsop.Status) {
	closed := highest(v.Seals())
	for _, top := range highest(seals) {
		if s := holdsNoFile(v, top.Dir, closed); s != fsop.OK {
			return top.Path, s
		}
	}
	return "", fsop.OK
}

// highest returns the seals that have no other above them.
func highest(seals []fsop.Seal) []fsop.Seal {
	return slices.DeleteFunc(slices.Clone(seals), func(s fsop.Seal) bool {
		return slices.ContainsFunc(seals, func(o fsop.Seal) bool { return o.Path != s.Path && fsop.IsBelow(s.Path, o.Path) })
	})
}

func holdsNoFile(v inodes.View, top uint64, skipped []fsop.Seal) fsop.Status {
	dirs, status := []uint64{top}, fsop.OK
	for i := 0; i < len(dirs) && status == fsop.OK; i++ {
		if slices.ContainsFunc(skipped, func(s fsop.Seal) bool { return s.Dir == dirs[i] }) {
			continue
		}
		v.Entries(dirs[i], 0, func(_ []byte, _, ino uint64) bool {
			var n inodes.Inode
			if !v.Inode(ino, &n) || n.Type != fsop.TypeDirectory || len(dirs) > fsop.SealedDirsMax {
				status = fsop.ENOTEMPTY
			}
			dirs = append(dirs, ino)
			return status == fsop.OK
		})
	}
	return status
}
