package posix

import (
	"cmp"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// Seek answers fsop.Seek.
func Seek(v inodes.View, c *fsop.Cred, a *fsop.Seek) *fsop.SeekResult {
	var n inodes.Inode
	s := cmp.Or(v.Load(a.Object, &n), readable(&n, c))
	if s != fsop.OK || a.Offset >= n.Size {
		return &fsop.SeekResult{Head: fsop.Head{Status: cmp.Or(s, fsop.ENXIO)}}
	}
	next := v.NextData
	if a.Hole {
		next = v.NextHole
	}
	page, found := next(&n, a.Offset/fsop.PageSize)
	switch offset := min(max(a.Offset, page*fsop.PageSize), n.Size); {
	case found:
		return &fsop.SeekResult{Offset: offset, EOF: offset == n.Size}
	case offset < n.Size:
		return &fsop.SeekResult{Head: fsop.Head{Status: fsop.EAGAIN}, Offset: offset}
	}
	return &fsop.SeekResult{Head: fsop.Head{Status: fsop.ENXIO}}
}

// openRange reads a file whose contents are to change, and begins the result.
func openRange(v inodes.View, c *fsop.Cred, h fsop.Handle, n *inodes.Inode) *fsop.RangeResult {
	if s := v.Load(h, n); s != fsop.OK {
		return &fsop.RangeResult{Head: fsop.Head{Status: s}}
	}
	return &fsop.RangeResult{Head: fsop.Head{Status: writable(n, c)}, Wcc: n.WccBefore()}
}

// closeRange stores a file whose contents have changed, and returns its attributes.
func closeRange(t *inodes.Table, c *fsop.Cred, n *inodes.Inode, now fsop.Time) *fsop.Attr {
	modified(n, c, now)
	t.State.Written(n)
	t.Put(n)
	return n.Attr()
}

// Allocate executes fsop.Allocate.
func Allocate(t *inodes.Table, c *fsop.Cred, a *fsop.Allocate, now fsop.Time) *fsop.RangeResult {
	var n inodes.Inode
	r := openRange(t.View(), c, a.Object, &n)
	if r.Status == fsop.OK {
		r.Status = t.PrepareAllocate(c, &n, a.Offset, a.Offset+a.Length)
	}
	if r.Status != fsop.OK {
		return r
	}
	t.Allocate(&n, a.Offset, a.Offset+a.Length)
	r.Wcc.After, r.Count = closeRange(t, c, &n, now), a.Length
	return r
}

// Deallocate executes fsop.Deallocate. After EAGAIN the beginning of the range is a hole.
func Deallocate(t *inodes.Table, c *fsop.Cred, a *fsop.Deallocate, now fsop.Time) *fsop.RangeResult {
	var n inodes.Inode
	r := openRange(t.View(), c, a.Object, &n)
	if r.Status == fsop.OK && !t.RoomToFree(&n) {
		r.Status = fsop.ENOSPC
	}
	if r.Status != fsop.OK {
		return r
	}
	if t.Deallocate(&n, a.Offset, a.Offset+a.Length) {
		r.Count = a.Length
	} else {
		r.Status = fsop.EAGAIN
	}
	r.Wcc.After = closeRange(t, c, &n, now)
	return r
}

// Source is the file that a CopyRange reads.
type Source struct {
	Layer  *inodes.Layer // of its snapshot; nil: it is live
	Object fsop.Handle   // within that view
	Cred   fsop.Cred     // as its own export has squashed it
}

// CopyRange executes fsop.CopyRange.
func CopyRange(t *inodes.Table, c *fsop.Cred, from *Source, a *fsop.CopyRange, now fsop.Time) *fsop.RangeResult {
	var n inodes.Inode
	r, job := beginCopy(t.View(), c, from, a, &n)
	if job == nil {
		return r
	}
	if r.Status = t.PrepareCopy(c, &n, job); r.Status != fsop.OK {
		return r
	}
	t.CopyRange(&n, job)
	r.Wcc.After, r.Count = closeRange(t, c, &n, now), job.Count
	return r
}

// beginCopy reads the target of a CopyRange into n, and applies the rules of copy_file_range(2).
// Without a job, the result is final.
func beginCopy(v inodes.View, c *fsop.Cred, from *Source, a *fsop.CopyRange, n *inodes.Inode) (r *fsop.RangeResult, job *inodes.Copying) {
	var source inodes.Inode
	r = openRange(v, c, a.To, n)
	r.Status = cmp.Or(r.Status, v.Of(from.Layer).Load(from.Object, &source), readable(&source, &from.Cred))
	if r.Status != fsop.OK || a.FromOffset >= source.Size {
		return r, nil
	}
	switch count := min(cmp.Or(a.Length, fsop.SizeMax), source.Size-a.FromOffset); {
	case a.ToOffset > fsop.SizeMax || count > fsop.SizeMax-a.ToOffset:
		r.Status = fsop.EFBIG
	case a.From == a.To && a.ToOffset < a.FromOffset+count && a.FromOffset < a.ToOffset+count:
		r.Status = fsop.EINVAL
	default:
		job = &inodes.Copying{Layer: from.Layer, Source: source.Ino, From: a.FromOffset, To: a.ToOffset, Count: count}
	}
	return r, job
}
