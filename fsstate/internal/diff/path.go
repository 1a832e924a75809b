package diff

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// Path answers fsop.DiffPath. It goes by names, not by changed inodes: after two directories were
// exchanged, a path has other contents although no file has changed.
func Path(v inodes.View, a *fsop.DiffPath) *fsop.DiffPathResult {
	d, s := newDiffer(v, a.From, a.To)
	r := &fsop.DiffPathResult{Head: fsop.Head{Status: s}}
	switch {
	case s != fsop.OK:
	case slices.ContainsFunc(a.Pairs, func(p fsop.Pair) bool { return p.Slot > layout.SlotEntryMax }):
		r.Status = fsop.EINVAL
	case len(a.Pairs) == 0:
		r.Before, r.After = fileAt(d.from, a.Path), fileAt(d.to, a.Path)
	default:
		r.Pairs = d.comparePairs(a.Pairs)
	}
	return r
}

// fileAt returns what a path leads to; the zero value if nothing.
func fileAt(v inodes.View, path string) fsop.FileRef {
	n, _, s := v.Follow(path)
	if s != fsop.OK {
		return fsop.FileRef{}
	}
	return fsop.FileRef{Ino: n.Ino, Type: n.Type, Parent: n.Parent}
}

func (d *differ) comparePairs(pairs []fsop.Pair) (parts []fsop.PairDiff) {
	for i := 0; i < len(pairs) && d.budget > 0; i++ {
		d.r = new(fsop.DiffSnapshotsResult)
		d.budget -= inodes.CostOfChange
		next := d.comparePair(pairs[i])
		parts = append(parts, fsop.PairDiff{Files: d.r.Files, Names: d.r.Names, Slot: next})
	}
	return parts
}

// comparePair goes on with a pair. It returns the next slot, 0 after the last.
func (d *differ) comparePair(p fsop.Pair) (next uint64) {
	var a, b inodes.Inode
	before, after := d.from.Inode(p.Before, &a), d.to.Inode(p.After, &b)
	if before && p.Before == p.After {
		switch {
		case !after: // since the caller has found it. Silence would hide what had changed before that
			d.r.Files = append(d.r.Files, fsop.ChangedFile{File: fsop.FileRef{Ino: a.Ino, Type: a.Type}, Contents: true})
		case a.Type != fsop.TypeDirectory:
			return d.compare(a.Ino, max(p.Slot, layout.SlotPage))
		case p.Slot == 0:
			d.compareDirectories(&a, &b)
		}
	}
	var dirs fsop.Pair
	if before && a.Type == fsop.TypeDirectory {
		dirs.Before = a.Ino
	}
	if after && b.Type == fsop.TypeDirectory {
		dirs.After = b.Ino
	}
	sources := slices.Concat(sourcesOf(d.from, dirs.Before), sourcesOf(d.to, dirs.After))
	slices.Sort(sources)
	slots, next := d.from.Slots(slices.Compact(sources), max(p.Slot, layout.SlotEntry), layout.SlotEntryMax+1, d.entriesMax())
	d.compareSlots(dirs, slots, d.mayDiffer)
	return next & layout.SlotEntryMax
}

// sourcesOf returns where a view may have the entries of a directory.
func sourcesOf(v inodes.View, dir uint64) []uint64 {
	if v.Past == nil {
		return []uint64{dir}
	}
	return v.Sources(dir, v.Past.ID)
}

// mayDiffer reports whether an inode that has kept its name needs a closer look.
func (d *differ) mayDiffer(f fsop.FileRef) bool {
	last := ^uint64(0)
	if d.to.Past != nil {
		last = d.to.Past.ID - 1
	}
	return f.Type == fsop.TypeDirectory || len(d.from.Versions(f.Ino, d.from.Past.ID, last)) > 0
}
