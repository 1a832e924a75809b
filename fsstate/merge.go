package fsstate

import (
	"slices"

	"bfsd/internal/tree"
)

// The layer of a deleted snapshot goes in steps (snapshots.go). Older snapshots read through it, so the next older layer takes each pair that
// it does not decide itself. After each step they show the same files as before.

// merging returns the oldest layer of a deleted snapshot, and the one before it, whose snapshot therefore exists. Either may be nil.
func (s *snapshots) merging() (deleted, older *layer) {
	if s == nil {
		return nil, nil
	}
	i := slices.IndexFunc(s.layers, func(l layer) bool { return l.Deleted })
	switch {
	case i < 0:
		return nil, nil
	case i == 0:
		return &s.layers[0], nil
	}
	return &s.layers[i], &s.layers[i-1]
}

// firstKeys returns the first keys of a range, so many at most.
func (v view) firstKeys(lo, hi tree.Key, most int) (keys []tree.Key) {
	v.Keys(lo, hi, func(k tree.Key) bool {
		keys = append(keys, k)
		return len(keys) < most
	})
	return keys
}

// merge takes so many pairs out of the layers of deleted snapshots.
func (fs *FS) merge(pairs int) {
	for ; pairs > 0; pairs-- {
		deleted, older := fs.super.snapshots.merging()
		if deleted == nil {
			return
		}
		lo, hi := layerKeys(deleted.ID)
		first := fs.view().firstKeys(lo, hi, 1)
		if first == nil {
			fs.dropLayer(deleted.ID)
			continue
		}
		from := version{ino: first[0].Hi & inoLast, layer: deleted.ID}
		found := fs.view().versions(from.ino, deleted.ID, deleted.ID)
		if found != nil { // else fsck reports it
			from = found[0]
		}
		if found == nil || older == nil || from.ino >= older.NextIno {
			fs.cutLeft(&from, 0)
			fs.deleteVersion(&from)
			continue
		}
		pairs -= fs.mergeInode(&from, older.ID, pairs)
	}
}

// mergeInode moves at most so many pairs of a version to an older layer, and with the last one the version itself. It returns their number.
func (fs *FS) mergeInode(from *version, older uint64, most int) int {
	var to version
	if found := fs.view().versions(from.ino, older, older); found != nil {
		to = found[0]
	} else {
		to = fs.newVersion(from.ino, older, pageMax, from.record) // a bound would hide the pages that have not come yet
	}
	from.bytes -= pageSize * fs.tree.DeleteRange(from.key(slotPage+to.bound), from.key(slotPage+pageMax))
	keys := fs.view().firstKeys(from.key(slotPage), from.key(^uint64(0)), most)
	for _, k := range keys {
		needed := !fs.view().decides(&to, k.Lo&^absentBit)
		var value []byte
		if needed || k.Lo >= slotEntry { // a page is charged without its length
			value, _ = fs.tree.Get(k)
		}
		from.bytes -= layerCharge(k.Lo, len(value))
		if needed {
			fs.keep(&to, k.Lo, value)
		}
		fs.tree.Delete(k)
	}
	if len(keys) == most {
		fs.putVersion(from)
	} else {
		to.bound, to.left, to.bytes = min(to.bound, from.bound), from.left, to.bytes+to.leftCharge(from.left)
		fs.cutLeft(&to, to.bound)
		fs.deleteVersion(from)
	}
	fs.putVersion(&to)
	return len(keys)
}

// dropLayer removes an empty layer.
func (fs *FS) dropLayer(id uint64) {
	s := fs.changeSnapshots()
	s.layers = slices.DeleteFunc(s.layers, func(l layer) bool { return l.ID == id })
	fs.tree.Delete(layerKey(id))
}
