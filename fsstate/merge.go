package fsstate

import (
	"bytes"
	"cmp"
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
			if fs.super.rules < rulesRestore {
				fs.cutLeft(&from, 0)
			}
			fs.cutTail(&from, 0, pageMax)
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
		if lo := k.Lo &^ absentBit; lo >= slotEntry && fs.super.rules >= rulesRestore {
			fs.forgetIfUndone(&to, lo, from.layer)
		}
	}
	switch {
	case len(keys) == most:
		fs.putVersion(from)
	case fs.super.rules >= rulesRestore:
		fs.inherit(&to, from)
		fs.deleteVersion(from)
	default:
		to.bound, to.left, to.bytes = min(to.bound, from.bound), from.left, to.bytes+to.leftCharge(from.left)
		fs.cutLeft(&to, to.bound)
		fs.deleteVersion(from)
	}
	fs.putVersion(&to)
	return len(keys)
}

// forgetIfUndone deletes an entry or its mark from a version if the layers after a later one show the same, such as a name that came and went.
// There is no version in between, and the later one no longer has the entry.
func (fs *FS) forgetIfUndone(w *version, lo, later uint64) {
	mine, has := fs.tree.Get(w.key(lo))
	if next, exists := fs.view().since(later + 1).Get(tree.Key{Hi: w.ino, Lo: lo}); has == exists && bytes.Equal(mine, next) {
		fs.forget(w, lo)
		fs.forget(w, absentBit|lo)
	}
}

// inherit gives a version the bound and the tail of the next one, whose pairs it has taken.
func (fs *FS) inherit(to, from *version) {
	fs.cutTail(from, to.bound, pageMax)
	to.extendTail(from.from, min(from.end, to.bound), from.left)
	job := sweeping{From: from.bound, End: to.bound}
	to.bound = min(to.bound, from.bound)
	repaid := from.copied > 0 && to.layer <= from.lender
	if pending, ok := fs.view().pendingSweep(from); repaid || ok && pending.Compare {
		job = sweeping{End: pageMax, Compare: true}
	}
	if !repaid {
		to.borrow(from.copied, from.lender)
	}
	fs.beginSweep(to, job, 0)
}

// borrow records that a restore has copied so many pages from an older layer.
func (w *version) borrow(pages, lender uint64) {
	if pages > 0 {
		w.copied, w.lender = w.copied+pages, min(lender, cmp.Or(w.lender, lender))
	}
}

// dropLayer removes an empty layer.
func (fs *FS) dropLayer(id uint64) {
	s := fs.changeSnapshots()
	fs.passPolicyOn(s, id)
	s.layers = slices.DeleteFunc(s.layers, func(l layer) bool { return l.ID == id })
	fs.tree.Delete(layerKey(id))
}
