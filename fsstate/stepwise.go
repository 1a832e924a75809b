package fsstate

import "bfsd/internal/tree"

// By the rules before rulesRestore, a truncation moves the pages that snapshots share to their layer, in steps. Only a removal leaves pages at
// their keys. tail.go has the present way.

// preserveEnd keeps the pages of a file from one on, before they are cut off. shrinkStep has seen to it that these are few.
func (fs *FS) preserveEnd(n *inode, first uint64) {
	s := fs.preserveInode(n.ino)
	end := s.bound(n)
	if first >= end {
		return
	}
	var pages []tree.Key
	fs.tree.Reader().Keys(pageKey(n.ino, first), pageKey(n.ino, end-1), func(k tree.Key) bool {
		pages = append(pages, k)
		return true
	})
	for _, k := range pages {
		fs.preserve(&s, k)
	}
	s.last().bound = first
	fs.putVersion(s.last())
}

// shrinkTo returns the size that one step of a truncation reaches, which cuts off at most so many pages that snapshots may share.
func (v view) shrinkTo(n *inode, size uint64, pages int) uint64 {
	s := v.sharing(n.ino)
	if end := s.bound(n); pagesOf(size) < end {
		if stays, ok := v.FromEnd(pageKey(n.ino, pagesOf(size)), pageKey(n.ino, end-1), pages); ok {
			return (stays.Lo - slotPage + 1) * pageSize
		}
	}
	return size
}

// shrinkStep truncates a file part of the way, and returns true, if the whole way is too much for one operation: the pages that snapshots
// share must move to their layer. The operation then fails with EAGAIN, and the front end repeats it (Op.Rest).
func (fs *FS) shrinkStep(c *Cred, n *inode, a *SetAttr, now Time) bool {
	if a.Set.Size == nil {
		return false
	}
	size, ctime := fs.view().shrinkTo(n, *a.Set.Size, fs.step()), n.ctime
	if size == *a.Set.Size {
		return false
	}
	fs.set(c, n, &SetAttrs{Size: &size}, now)
	if a.Guard != nil {
		n.ctime = ctime // the next step must pass the guard, too
	}
	fs.put(n)
	return true
}

// preserveErased keeps an inode that is about to go, and returns the first key that may be deleted after its record.
func (fs *FS) preserveErased(n *inode) tree.Key {
	s := fs.preserveInode(n.ino)
	if s.newest == nil || n.typ == TypeDirectory {
		return pageKey(n.ino, 0)
	}
	w, bound := s.last(), s.bound(n)
	w.left = pagesOf(n.used)
	w.bytes += w.leftCharge(w.left)
	fs.cutLeft(w, bound)
	fs.putVersion(w)
	return pageKey(n.ino, bound)
}

// cutLeft deletes the pages that a version has left at their live keys, from one on.
func (fs *FS) cutLeft(w *version, first uint64) {
	if w.left > 0 {
		gone := fs.tree.DeleteRange(pageKey(w.ino, first), pageKey(w.ino, pageMax))
		w.left, w.bytes = w.left-gone, w.bytes-w.leftCharge(gone)
	}
}
