package inodes

import (
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// NeedsToChange returns the ranges of pages whose content a change needs: those that it changes in
// part, and those that it moves to a layer.
func (v View) NeedsToChange(o *fsop.Op) (ranges [][2]tree.Key) {
	part := func(ino, offset uint64) {
		if offset%fsop.PageSize != 0 && offset <= fsop.SizeMax {
			key := layout.PageKey(ino, offset/fsop.PageSize)
			ranges = append(ranges, [2]tree.Key{key, key})
		}
	}
	shared := func(n *Inode, first, end uint64) {
		s := v.sharing(n.Ino)
		if end = min(end, s.bound(n)); first < end && (end-first > 2*StepLong || v.sharedPages(n, first, end-1, nil) > 0) {
			ranges = append(ranges, [2]tree.Key{layout.PageKey(n.Ino, first), layout.PageKey(n.Ino, end-1)})
		}
	}
	grow := func(n *Inode, size uint64, most int) {
		if size > n.Size && size <= fsop.SizeMax && v.hasTail(n) {
			lo, hi := layout.PageRange(n.Ino, layout.PagesOf(n.Size), layout.PagesOf(size))
			if keys := v.FirstKeys(lo, hi, most); keys != nil {
				ranges = append(ranges, [2]tree.Key{keys[0], keys[len(keys)-1]})
			}
		}
	}
	resize := func(n *Inode, size *uint64) {
		switch {
		case size == nil:
		case *size >= n.Size:
			grow(n, *size, StepLong)
		case v.State.Rules < fsop.RulesRestore:
			shared(n, layout.PagesOf(v.ShrinkTo(n, *size, StepLong)), layout.PageMax)
			fallthrough
		default:
			part(n.Ino, *size)
		}
	}
	var n Inode
	switch a := o.Args.(type) {
	case *fsop.Write:
		part(a.Object.Ino, a.Offset)
		part(a.Object.Ino, a.Offset+uint64(len(a.Data)))
		if v.Load(a.Object, &n) == fsop.OK && a.Offset <= fsop.SizeMax {
			shared(&n, a.Offset/fsop.PageSize, layout.PagesOf(a.Offset+uint64(len(a.Data))))
			grow(&n, a.Offset+uint64(len(a.Data)), 2*StepLong+1)
		}
	case *fsop.SetAttr:
		if v.Load(a.Object, &n) == fsop.OK {
			resize(&n, a.Set.Size)
		}
	case *fsop.Create:
		var dir Inode
		if a.Set.Size != nil && v.LoadDir(a.Dir, &dir) == fsop.OK && v.Search(&o.Cred, &dir, a.Name, &n) == fsop.OK {
			resize(&n, a.Set.Size)
		}
	case *fsop.Upkeep:
		return v.needsForUpkeep()
	default:
	}
	return ranges
}

// needsForUpkeep is needs for an Upkeep. Of a sweep and a restore it knows only the file that they
// are in.
func (v View) needsForUpkeep() (ranges [][2]tree.Key) {
	next := func(sources []uint64, page uint64) {
		for _, hi := range sources {
			ranges = append(ranges, [2]tree.Key{layout.PageKey(hi, page), layout.PageKey(hi, page+StepLong)})
		}
	}
	if deleted, older := v.State.Snapshots.merging(); older != nil {
		lo, hi := LayerKeys(deleted.ID)
		if keys := v.FirstKeys(lo, hi, StepLong+1); keys != nil {
			ranges = append(ranges, [2]tree.Key{lo, keys[len(keys)-1]})
		}
	} else if k, job, ok := v.nextSweep(); ok && job.Compare {
		next(v.sources(k.Lo&fsop.InoLast, job.Layer), job.From)
	}
	if r, ok := v.restore(); ok && r.File.Live != 0 {
		next(v.sources(r.File.Source, r.Layer), r.File.Page)
	}
	return ranges
}
