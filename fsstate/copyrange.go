package fsstate

import (
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/posix"
	"bfsd/internal/tree"
)

// A CopyRange is the one operation whose objects may be in two exports, or one in a snapshot and
// one live. The target is admitted as for any change, and the source here, as for a Read.

func (fs *FS) copyRange(c request, a *CopyRange) Result {
	v, read := fs.view(), Op{Cred: c.claimed, Args: &Read{Object: a.From}}
	if !c.trusted {
		if s := v.admit(export.CallerOf(v.View, c.who.Via, c.op), &read); s != OK {
			return refused(c.op, s)
		}
	}
	return posix.CopyRange(fs.files, &c.op.Cred, v.source(a.From, read.Cred), a, c.now)
}

func (v reader) source(h Handle, c Cred) *posix.Source {
	in, plain := v.viewOf(h)
	return &posix.Source{Layer: in.Past, Object: plain, Cred: c}
}

// needsToCopy is needs for a CopyRange. It takes the superuser's rights, because it does not know
// whom the exports will make of the caller.
func (v reader) needsToCopy(a *CopyRange) [][2]tree.Key {
	var n inodes.Inode
	if _, job := posix.BeginCopy(v.View, &Cred{}, v.source(a.From, Cred{}), a, &n); job != nil {
		return v.NeedsToCopy(&n, job)
	}
	return nil
}
