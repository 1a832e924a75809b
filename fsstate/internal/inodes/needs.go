package inodes

import (
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// needs collects the ranges of keys whose values a change will read.
type needs struct {
	View
	ranges [][2]tree.Key
}

func (d *needs) add(lo, hi tree.Key) { d.ranges = append(d.ranges, [2]tree.Key{lo, hi}) }

// first adds the first pages of a file from one up to end, so many at most.
func (d *needs) first(ino, from, end uint64, most int) {
	lo, hi := layout.PageRange(ino, from, end)
	if keys := d.FirstKeys(lo, hi, most); keys != nil {
		d.add(keys[0], keys[len(keys)-1])
	}
}

// part adds the page within which a change begins or ends.
func (d *needs) part(ino, offset uint64) {
	if offset%fsop.PageSize != 0 && offset <= fsop.SizeMax {
		key := layout.PageKey(ino, offset/fsop.PageSize)
		d.add(key, key)
	}
}

// shared adds pages that are about to change, if a snapshot keeps any of them.
func (d *needs) shared(n *Inode, first, end uint64) {
	s := d.sharing(n.Ino)
	if end = min(end, s.bound(n)); first < end && (end-first > 2*StepLong || d.sharedPages(n, first, end-1, nil) > 0) {
		d.add(layout.PageRange(n.Ino, first, end))
	}
}

// grow adds what ClearTails moves.
func (d *needs) grow(n *Inode, size uint64, most int) {
	if size > n.Size && size <= fsop.SizeMax && d.hasTail(n) {
		d.first(n.Ino, layout.PagesOf(n.Size), layout.PagesOf(size), most)
	}
}

func (d *needs) write(n *Inode, s span, most int) {
	d.part(n.Ino, s.from)
	d.part(n.Ino, s.end)
	d.shared(n, s.from/fsop.PageSize, layout.PagesOf(s.end))
	d.grow(n, s.end, most)
}

func (d *needs) resize(n *Inode, size *uint64) {
	switch {
	case size == nil:
	case *size >= n.Size:
		d.grow(n, *size, StepLong)
	case d.State.Rules < fsop.RulesRestore:
		d.shared(n, layout.PagesOf(d.ShrinkTo(n, *size, StepLong)), layout.PageMax)
		fallthrough
	default:
		d.part(n.Ino, *size)
	}
}

// erase adds the extended attributes that snapshots keep of an inode that goes.
func (d *needs) erase(n *Inode) {
	if n.Xattrs > 0 && d.sharing(n.Ino).newest != nil {
		d.add(layout.XattrRange(n.Ino))
	}
}

// NeedsToChange returns the ranges of pages whose content a change needs: those that it changes in
// part, and those that it moves to a layer.
func (v View) NeedsToChange(o *fsop.Op) [][2]tree.Key {
	if o.Args.Kind() == fsop.KindUpkeep {
		return v.needsForUpkeep()
	}
	var n, entry Inode
	if h := fsop.ObjectsOf(o.Args)[0]; !fsop.WritesFiles(o.Args) || v.Load(*h, &n) != fsop.OK {
		return nil
	}
	d := needs{View: v}
	has := func(dir fsop.Handle, name string) bool {
		return v.LoadDir(dir, &n) == fsop.OK && v.Search(&o.Cred, &n, name, &entry) == fsop.OK
	}
	switch a := o.Args.(type) {
	case *fsop.Write:
		if a.Offset <= fsop.SizeMax {
			d.write(&n, span{a.Offset, a.Offset + uint64(len(a.Data))}, 2*StepLong+1)
		}
	case *fsop.SetAttr:
		d.resize(&n, a.Set.Size)
	case *fsop.Create:
		if a.Set.Size != nil && has(a.Dir, a.Name) {
			d.resize(&entry, a.Set.Size)
		}
	case *fsop.Allocate:
		d.grow(&n, a.Offset+a.Length, StepLong)
	case *fsop.Deallocate:
		s := v.sharing(n.Ino)
		d.part(n.Ino, a.Offset)
		d.part(n.Ino, a.Offset+a.Length)
		d.first(n.Ino, layout.PagesOf(a.Offset), min(layout.PagesOf(a.Offset+a.Length), s.bound(&n)), StepLong)
	case *fsop.SetXattr:
		return v.NeedsOfXattr(&n, a.Name)
	case *fsop.RemoveXattr:
		return v.NeedsOfXattr(&n, a.Name)
	case *fsop.Rmdir:
		if has(a.Dir, a.Name) {
			d.erase(&entry)
		}
	case *fsop.Rename:
		if has(a.ToDir, a.ToName) {
			d.erase(&entry)
		}
	default:
	}
	return d.ranges
}

// NeedsToCopy is NeedsToChange for a copy to a file.
func (v View) NeedsToCopy(n *Inode, c *Copying) [][2]tree.Key {
	d := needs{View: v}
	v.plan(c, n, func(at tree.Key) { d.ranges = AppendKey(d.ranges, at) })
	for _, run := range c.runs {
		d.part(n.Ino, run.from)
		d.part(n.Ino, run.end)
	}
	d.write(n, span{c.To, c.To + c.Count}, int(min(layout.PagesOf(c.Count), copyPagesMax))+StepLong+1)
	return d.ranges
}

// NeedsOfXattr returns where the value of an extended attribute lies.
func (v View) NeedsOfXattr(n *Inode, name string) (ranges [][2]tree.Key) {
	x, _ := FindXattr(v.XattrNames(n), name)
	for part := range layout.PagesOf(x.Size) {
		if at, ok := v.place(x.valueKey(n.Ino, part)); ok {
			ranges = AppendKey(ranges, at)
		}
	}
	return ranges
}

// AppendKey adds a key to ranges. It extends the last one if it can.
func AppendKey(ranges [][2]tree.Key, k tree.Key) [][2]tree.Key {
	if last := len(ranges) - 1; last >= 0 && ranges[last][1] == (tree.Key{Hi: k.Hi, Lo: k.Lo - 1}) {
		ranges[last][1] = k
		return ranges
	}
	return append(ranges, [2]tree.Key{k, k})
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
	d := needs{v, ranges}
	for _, queue := range queues {
		for _, k := range v.FirstKeys(removalKey(queue), removalKey(queue|placeMask), StepLong) {
			var n Inode
			if r := v.removalAt(k.Lo); r.until > v.State.removed.ticks+1 || !v.AnyInode(r.ino, &n) {
				break
			}
			d.erase(&n)
		}
	}
	return d.ranges
}
