package inodes

import (
	"slices"

	"bfsd/fsstate/fsop"
)

// A write that overtakes others at the end of a file leaves gaps, which they are about to fill
// (fsop.Pipeline). It allocates the gaps, so that these writes cannot run out of space.
//
// A gap is an extent with gapBit in its value. Unlike other extents it goes with its last hole, so
// writes leave no extents behind. A gap that is cut, or joined with another kind, loses the bit.
const gapBit = 1 << 63

// gaps returns the pages of the writes past which a write would extend its file.
func (t *Table) gaps(n *Inode, a *fsop.Write) (list []extent) {
	if a.Offset <= n.Size || t.arrival == nil || t.arrival.Pipeline == nil || t.State.FeatureLevel < fsop.LevelSpace {
		return nil
	}
	for _, r := range t.arrival.Pipeline.Earlier {
		if r.From < r.End && n.Size < r.End && r.End <= a.Offset {
			list = appendJoined(list, span{r.From, r.End}.extent())
		}
	}
	return list
}

// appendJoined appends an extent to an ascending list, or joins it with the last if they touch.
func appendJoined(list []extent, e extent) []extent {
	if last := len(list) - 1; last >= 0 && e.first <= list[last].end {
		list[last].end = e.end
		return list
	}
	return append(list, e)
}

// mayOvertake checks whether a write's own pages fit together with its gaps.
func (t *Table) mayOvertake(c *fsop.Cred, n *Inode, own extent, gaps []extent) fsop.Status {
	v := t.View()
	s := v.sharing(n.Ino)
	shared := gaps[0].first < s.bound(n) // no reservation covers a snapshot's copy of a page
	if shared || v.Count(extentKeys(n.Ino))+uint64(len(gaps)) > ExtentsMax {
		return fsop.ENOSPC
	}
	missing := uint64(0)
	for _, e := range appendJoined(gaps, own) {
		missing += v.unpromised(n, e)
	}
	if missing == 0 {
		return fsop.OK
	}
	return t.mayStore(c, n, missing, 0)
}

// openGap allocates a gap that lies within the file's size.
func (t *Table) openGap(n *Inode, e extent) {
	v := t.View()
	if v.missing(n, e) == 0 {
		return
	}
	lasting := slices.ContainsFunc(v.touching(n, e), func(other extent) bool { return !v.isGap(n, other) })
	e = t.allocate(n, e)
	if !lasting {
		t.putNumber(extentKey(n.Ino, e.end-1), gapBit|e.first)
	}
}

func (v View) isGap(n *Inode, e extent) bool {
	first, _ := v.Number(extentKey(n.Ino, e.end-1))
	return first&gapBit != 0
}

// closeGaps deletes the gaps that a write of some pages has filled.
func (t *Table) closeGaps(n *Inode, written extent) {
	v := t.View()
	stays := func(e extent) bool { return !v.isGap(n, e) || v.missing(n, e) > 0 }
	t.replaceExtents(n, slices.DeleteFunc(v.extents(n, written), stays))
}
