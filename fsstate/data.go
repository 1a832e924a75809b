package fsstate

import (
	"cmp"

	"bfsd/internal/tree"
)

// A regular file consists of pages of 4096 bytes. Pages that were never written are holes and read as zeros. A page's value ends
// with the last byte ever written to it, never beyond the file's size, so a file that grows again reads zeros there. Each
// existing page is charged in full.

func (v view) read(c *Cred, a *Read) *ReadResult {
	r, count := v.beginRead(c, a)
	if count == 0 {
		return r
	}
	if v.needed != nil {
		if r.Data = v.needed.copy.piece(a.Object.Ino, a.Offset, uint64(count)); r.Data != nil || v.needed.lacks(a.Object.Ino, a.Offset) {
			return r
		}
	}
	r.Data = make([]byte, count)
	v.copyPages(a.Object.Ino, a.Offset, r.Data)
	return r
}

// readEncoded is EncodeResult of read, but copies the data only once, from the pages to the encoding.
func (v view) readEncoded(c *Cred, a *Read) []byte {
	r, count := v.beginRead(c, a)
	if count == 0 {
		return EncodeResult(r)
	}
	head := appendBytesHead(appendReadHead(make([]byte, 0, 160), r), count)
	b := make([]byte, len(head)+count)
	copy(b, head)
	v.copyPages(a.Object.Ino, a.Offset, b[len(head):])
	return b
}

// beginRead returns the result of a Read without its data, of which there are count bytes.
func (v view) beginRead(c *Cred, a *Read) (r *ReadResult, count int) {
	var n inode
	if s := v.load(a.Object, &n); s != OK {
		return &ReadResult{Head: Head{s}}, 0
	}
	if s := n.regular(); s != OK {
		return &ReadResult{Head: Head{s}, Attr: n.attr()}, 0
	}
	if !n.permitsRead(c) {
		return &ReadResult{Head: Head{EACCES}, Attr: n.attr()}, 0
	}
	if a.Offset >= n.size {
		return &ReadResult{Attr: n.attr(), EOF: true}, 0
	}
	count = int(min(uint64(a.Count), n.size-a.Offset))
	return &ReadResult{Attr: n.attr(), EOF: a.Offset+uint64(count) == n.size}, count
}

// copyPages copies a file's bytes at offset to data, which must be zeroed and not empty.
func (v view) copyPages(ino, offset uint64, data []byte) {
	if v.needed != nil && v.needed.contents(ino, offset, data) {
		return
	}
	first, last := offset/pageSize, (offset+uint64(len(data))-1)/pageSize
	v.Scan(pageKey(ino, first), pageKey(ino, last), func(k tree.Key, page []byte) bool {
		at := (k.Lo - slotPage) * pageSize
		if at < offset {
			if skip := offset - at; skip < uint64(len(page)) {
				copy(data, page[skip:])
			}
			return true
		}
		copy(data[at-offset:], page)
		return true
	})
}

// regular returns the status of a read or write of n.
func (n *inode) regular() Status {
	switch n.typ {
	case TypeRegular:
		return OK
	case TypeDirectory:
		return EISDIR
	default:
		return EINVAL
	}
}

func (fs *FS) write(op *Op, a *Write, now Time) *WriteResult {
	c := &op.Cred
	var n inode
	if s := fs.view().load(a.Object, &n); s != OK {
		return &WriteResult{Head: Head{s}}
	}
	wcc := n.wccBefore()
	if s := fs.mayWrite(c, &n, a); s != OK {
		return &WriteResult{Head: Head{s}, Wcc: wcc}
	}
	if len(a.Data) == 0 {
		return &WriteResult{Wcc: wcc} // POSIX write(2) of zero bytes has no other effect
	}
	fs.preservePages(&n, a.Offset/pageSize, (a.Offset+uint64(len(a.Data))-1)/pageSize, a)
	pages := fs.tree.Reader().Len()
	if op.digests != nil {
		fs.putWholePages(n.ino, a.Offset/pageSize, a.Data, op.digests)
	} else {
		fs.putPages(n.ino, a.Offset, a.Data)
	}
	fs.charge(&n, (fs.tree.Reader().Len()-pages)*pageSize)
	n.size = max(n.size, a.Offset+uint64(len(a.Data)))
	n.mtime, n.ctime = now, now
	if !c.root() {
		n.dropSetID(c, n.gid)
	}
	fs.super.written(&n)
	fs.put(&n)
	wcc.After = n.attr()
	return &WriteResult{Wcc: wcc, Count: uint32(len(a.Data))}
}

// mayWrite checks a write, and clears its way. EAGAIN is no refusal: see clearTails.
func (fs *FS) mayWrite(c *Cred, n *inode, a *Write) Status {
	if s := n.regular(); s != OK {
		return s
	}
	if !n.permitsWrite(c) {
		return EACCES
	}
	size := uint64(len(a.Data))
	if a.Offset > sizeMax || size > sizeMax-a.Offset {
		return EFBIG
	}
	if size == 0 {
		return OK
	}
	first, last := a.Offset/pageSize, (a.Offset+size-1)/pageSize
	missing := last - first + 1
	if !fs.clearTails(n, a.Offset+size, int(missing)+fs.step()) {
		return EAGAIN
	}
	if fs.mayStore(c, n, missing, 0) == OK {
		return OK // even if every page were new; a page that is not may have to be kept for a snapshot
	}
	fs.tree.Reader().Keys(pageKey(n.ino, first), pageKey(n.ino, last), func(tree.Key) bool {
		missing--
		return true
	})
	if shared := fs.view().sharedPages(n, first, last, a); missing+shared > 0 {
		return fs.mayStore(c, n, missing, shared)
	}
	return OK
}

// mayStore checks whether there is room for so many more pages of a file, and of snapshots, which count for no quota.
func (fs *FS) mayStore(c *Cred, n *inode, pages, kept uint64) Status {
	if !fs.super.fits((pages + kept) * pageSize) {
		return ENOSPC
	}
	return cmp.Or(fs.mayGrow(n.ino, pages*pageSize, 0), fs.mayOwn(c, n.uid, pages*pageSize, 0))
}

// charge counts bytes of storage to a file and to the file system.
func (fs *FS) charge(n *inode, size uint64) {
	n.used += size
	fs.super.bytes += size
}

func (fs *FS) discharge(n *inode, size uint64) {
	n.used -= size
	fs.super.bytes -= size
}

func (fs *FS) putPages(ino, offset uint64, data []byte) {
	for len(data) > 0 {
		page, at := offset/pageSize, int(offset%pageSize)
		n := min(pageSize-at, len(data))
		key := pageKey(ino, page)
		if n == pageSize {
			fs.tree.Put(key, data[:n])
		} else {
			old, _ := fs.tree.Get(key)
			kept := copy(fs.page[:], old)
			if kept < at {
				clear(fs.page[kept:at])
			}
			copy(fs.page[at:], data[:n])
			fs.tree.Put(key, fs.page[:max(kept, at+n)])
		}
		data, offset = data[n:], offset+uint64(n)
	}
}

// putWholePages writes pages whose digests are known.
func (fs *FS) putWholePages(ino, first uint64, data []byte, digests [][32]byte) {
	for i, digest := range digests {
		fs.tree.PutPage(pageKey(ino, first+uint64(i)), data[i*pageSize:][:pageSize], digest)
	}
}

// resize truncates a file, or extends it by a hole. No tail is in its way (clearTails).
func (fs *FS) resize(n *inode, size uint64) {
	if size >= n.size {
		n.size = size
		return
	}
	if first := pagesOf(size); fs.super.rules >= rulesRestore {
		fs.discharge(n, fs.cut(n, first)*pageSize)
	} else {
		fs.preserveEnd(n, first)
		fs.discharge(n, fs.tree.DeleteRange(pageKey(n.ino, first), pageKey(n.ino, pageMax))*pageSize)
	}
	if key, end := pageKey(n.ino, size/pageSize), int(size%pageSize); end > 0 {
		if page, _ := fs.tree.Get(key); len(page) > end {
			fs.preservePages(n, size/pageSize, size/pageSize, nil)
			page, _ = fs.tree.Get(key) // that may have moved it
			fs.tree.Put(key, append(fs.page[:0], page[:end]...))
		}
	}
	n.size = size
}
