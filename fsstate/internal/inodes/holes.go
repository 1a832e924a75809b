package inodes

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// span is the bytes of a file from one up to end.
type span struct{ from, end uint64 }

// pages returns the pages that have a byte of a span, which is not empty.
func (s span) pages() (first, end uint64) { return s.from / fsop.PageSize, layout.PagesOf(s.end) }

// eachPage calls yield for a file's pages from one up to end, with the keys of their values, until
// it returns false. It reads no pages. In a snapshot it may give up early. It returns the page up
// to which it has looked, unless yield has stopped it.
func (v View) eachPage(ino, first, end uint64, yield func(page uint64, at tree.Key) bool) uint64 {
	lo, hi := layout.PageRange(ino, first, end)
	if v.Past == nil {
		v.Keys(lo, hi, func(k tree.Key) bool { return yield(k.Lo-layout.SlotPage, k) })
	} else if stopped := v.Locate(lo, hi, ListKeysMax, func(lo uint64, at tree.Key) bool { return yield(lo-layout.SlotPage, at) }); stopped != 0 {
		return stopped - layout.SlotPage + 1
	}
	return end
}

// NextData returns a file's first page from one on. If it finds none, page is how far it has
// looked.
func (v View) NextData(n *Inode, first uint64) (page uint64, found bool) {
	looked := v.eachPage(n.Ino, first, layout.PagesOf(n.Size), func(p uint64, _ tree.Key) bool {
		page, found = p, true
		return false
	})
	if !found {
		return looked, false
	}
	return page, true
}

// NextHole is NextData for a page that is missing. The one after the file's end is.
func (v View) NextHole(n *Inode, first uint64) (page uint64, found bool) {
	end := layout.PagesOf(n.Size)
	if n.ContentBytes() == end*fsop.PageSize {
		return end, true
	}
	if page = first; v.Past != nil {
		looked := v.eachPage(n.Ino, first, end, func(p uint64, _ tree.Key) bool {
			if p == page {
				page++
			}
			return p < page
		})
		return page, page < looked || page == end
	}
	for page < end { // the tree counts a range without visiting its keys
		if half := (end - page + 1) / 2; v.Count(layout.PageRange(n.Ino, page, page+half)) == half {
			page += half
		} else {
			end = page + half - 1
		}
	}
	return page, true
}

// holeIn splits a span into the pages of a file that it covers, and its parts of up to two more.
// It leaves out what lies beyond the file's last page, where tails may be.
func (s span) holeIn(n *Inode) (first, end uint64, edges []span) {
	if s.from >= min(s.end, n.Size) {
		return 0, 0, nil
	}
	if s.end >= n.Size {
		s.end = layout.PagesOf(n.Size) * fsop.PageSize
	}
	if first, end = layout.PagesOf(s.from), s.end/fsop.PageSize; first > end {
		return 0, 0, []span{s}
	}
	for _, e := range [...]span{{s.from, first * fsop.PageSize}, {end * fsop.PageSize, s.end}} {
		if e.from < e.end {
			edges = append(edges, e)
		}
	}
	return first, end, edges
}

// RoomToFree reports whether a file may lose pages or an extended attribute. Shared ones only
// move to a snapshot, so as with RoomToTruncate that ends well beyond the limit.
func (t *Table) RoomToFree(n *Inode) bool {
	return t.State.roomToFree() || t.View().sharing(n.Ino).newest == nil
}

// Punch turns a range of a file into a hole. Of the pages that snapshots may share it takes so many
// at most, and reports whether that was all. A repeated call goes on, because holes cost no time.
func (t *Table) Punch(n *Inode, from, to uint64, most int) (done bool) {
	first, end, edges := span{from, to}.holeIn(n)
	s := t.preserveInode(n.Ino)
	lo, hi := layout.PageRange(n.Ino, first, min(end, s.bound(n)))
	keys := t.View().FirstKeys(lo, hi, most+1)
	if done = len(keys) <= most; !done {
		keys, end, edges = keys[:most], keys[most].Lo-layout.SlotPage, nil
	}
	t.View().readPages(keys)
	for _, k := range keys {
		t.preserve(&s, k)
		t.forget(s.last(), absentBit|k.Lo) // as in deletePair
	}
	if len(keys) > 0 {
		t.putVersion(s.last())
	}
	t.deletePages(n, extent{first, end})
	for _, e := range edges {
		page, _ := t.tree.Get(layout.PageKey(n.Ino, e.from/fsop.PageSize))
		if at := e.from % fsop.PageSize; at < uint64(len(page)) {
			t.writePages(n, &fsop.Write{Offset: e.from, Data: make([]byte, min(e.end-e.from, uint64(len(page))-at))}, nil, nil)
		}
	}
	return done
}
