package posix

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// Read answers fsop.Read.
func Read(v inodes.View, c *fsop.Cred, a *fsop.Read) *fsop.ReadResult {
	r, count := BeginRead(v, c, a)
	if count > 0 {
		r.Data = v.Contents(a.Object.Ino, a.Offset, count)
	}
	return r
}

// ReadEncoded is EncodeResult of Read, but copies the data only once, from the pages to the
// encoding.
func ReadEncoded(v inodes.View, c *fsop.Cred, a *fsop.Read) []byte {
	r, count := BeginRead(v, c, a)
	if count == 0 {
		return fsop.EncodeResult(r)
	}
	head := fsop.AppendBeforeData(make([]byte, 0, 160), r, count)
	b := make([]byte, len(head)+count)
	copy(b, head)
	v.CopyPages(a.Object.Ino, a.Offset, b[len(head):])
	return b
}

// BeginRead returns the result of a Read without its data, of which there are count bytes.
func BeginRead(v inodes.View, c *fsop.Cred, a *fsop.Read) (r *fsop.ReadResult, count int) {
	var n inodes.Inode
	if s := v.Load(a.Object, &n); s != fsop.OK {
		return &fsop.ReadResult{Head: fsop.Head{Status: s}}, 0
	}
	if s := readable(&n, c); s != fsop.OK {
		return &fsop.ReadResult{Head: fsop.Head{Status: s}, Attr: n.Attr()}, 0
	}
	if a.Offset >= n.Size {
		return &fsop.ReadResult{Attr: n.Attr(), EOF: true}, 0
	}
	count = int(min(uint64(a.Count), n.Size-a.Offset))
	return &fsop.ReadResult{Attr: n.Attr(), EOF: a.Offset+uint64(count) == n.Size}, count
}

// Write executes fsop.Write.
func Write(t *inodes.Table, op *fsop.Op, a *fsop.Write, now fsop.Time) *fsop.WriteResult {
	c := &op.Cred
	var n inodes.Inode
	if s := t.View().Load(a.Object, &n); s != fsop.OK {
		return &fsop.WriteResult{Head: fsop.Head{Status: s}}
	}
	if a.Offset == fsop.AtEnd && t.State.FeatureLevel >= fsop.LevelAppend {
		a = &fsop.Write{Object: a.Object, Offset: n.Size, Data: a.Data}
	}
	wcc := n.WccBefore()
	if s := mayWrite(t, c, &n, a); s != fsop.OK {
		r := &fsop.WriteResult{Head: fsop.Head{Status: s}, Wcc: wcc}
		if fsop.LacksSpace(s) {
			r.Count = t.WriteFits(c, &n, a)
		}
		return r
	}
	if len(a.Data) == 0 {
		return &fsop.WriteResult{Wcc: wcc} // POSIX write(2) of zero bytes has no other effect
	}
	modified(&n, c, now)
	t.WritePages(&n, a, fsop.DigestsOf(op), fsop.RunOf(op))
	n.AttrInto(wcc.After)
	return &fsop.WriteResult{Wcc: wcc, Count: uint32(len(a.Data))}
}

// mayWrite checks a write, and clears its way. EAGAIN is no refusal: see ClearTails.
func mayWrite(t *inodes.Table, c *fsop.Cred, n *inodes.Inode, a *fsop.Write) fsop.Status {
	if s := writable(n, c); s != fsop.OK {
		return s
	}
	size := uint64(len(a.Data))
	if a.Offset > fsop.SizeMax || size > fsop.SizeMax-a.Offset {
		return fsop.EFBIG
	}
	if size == 0 {
		return fsop.OK
	}
	return t.PrepareWrite(c, n, a)
}

func readable(n *inodes.Inode, c *fsop.Cred) fsop.Status {
	if s := n.Regular(); s != fsop.OK || n.PermitsRead(c) {
		return s
	}
	return fsop.EACCES
}

func writable(n *inodes.Inode, c *fsop.Cred) fsop.Status {
	if s := n.Regular(); s != fsop.OK || (n.PermitsWrite(c) && !n.Frozen) {
		return s
	}
	return fsop.EACCES
}

// modified sets the times and the mode of a file whose contents change (Linux file_modified).
func modified(n *inodes.Inode, c *fsop.Cred, now fsop.Time) {
	n.Mtime, n.Ctime = now, now
	if !fsop.IsRoot(c) {
		dropSetID(n, c, n.GID)
	}
}
