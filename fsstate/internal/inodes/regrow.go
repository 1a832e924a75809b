package inodes

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Many programs save a file by truncating it and writing it anew. On a full file system the
// truncation may make nothing available: a snapshot holds the pages, or removals have pushed the
// use beyond the limit. So the state lists the latest such truncations, and lets these files grow
// back beyond the limit. The same goes for an owner or a directory that is above its quota, each with
// a list of its own. There a file can only bring the use back to what it was.
//
// A list is one pair, oldest first. An entry may outlive its file, whose number is never reused.

const (
	truncationLen  = 5 * 8
	truncationsMax = 100

	// regrowTime covers a save. A log that is emptied must not push the use beyond the limit days later.
	regrowTime = uint64(600e9) // ten minutes
	// regrowPart is the fraction of the limit that files may add by growing back. It leaves half
	// of the margin to allocated files (marginPart).
	regrowPart = 64
	// smallFilesPart is the fraction of that which large files leave to small ones.
	smallFilesPart = 4
)

type truncation struct {
	ino    uint64
	at     uint64 // the state's time
	used   uint64 // the file's charge before
	held   uint64 // what snapshots have taken over, in bytes
	margin uint64 // how far beyond the limit the use may grow, in bytes; in a quota's list, the use before

	account uint64 // in a quota's list, in the place of held: the owner, or the quota's directory
}

func (c *truncation) fields(key tree.Key) []*uint64 {
	if key == layout.TruncationsKey {
		return []*uint64{&c.ino, &c.at, &c.used, &c.held, &c.margin}
	}
	return []*uint64{&c.ino, &c.at, &c.used, &c.account, &c.margin}
}

// formerUse returns the highest use of an account before any of the listed truncations, or 0. It
// counts for all of the account's entries, because the other files may grow back first.
func formerUse(list []truncation, account uint64) (use uint64) {
	for _, c := range list {
		if c.account == account {
			use = max(use, c.margin)
		}
	}
	return use
}

// truncations returns the entries that have not expired, and the index of a file's, or -1. A file
// has an entry for each of its directories' quotas, so the account matters in that list.
func (v View) truncations(key tree.Key, ino, account uint64) (list []truncation, index int) {
	b, _ := v.Get(key)
	for record := range slices.Chunk(b, truncationLen) {
		var c truncation
		if layout.ParseNumbers(record, c.fields(key)...) && uint64(v.State.Last) < c.at+regrowTime {
			list = append(list, c)
		}
	}
	return list, slices.IndexFunc(list, func(c truncation) bool {
		return c.ino == ino && (c.account == account || key != layout.ExportTruncationsKey)
	})
}

// noteTruncation lists a file that might not grow back otherwise. It gets the file's charge and
// the file system's use before the truncation.
func (t *Table) noteTruncation(n *Inode, charge, use uint64) {
	s, lost := t.State, charge-n.Used
	spare := uint64(0)
	if s.Held > 0 { // other truncated files may need what is available now
		spare = s.Limit() / shrunkPart
	}
	if s.FeatureLevel < fsop.LevelSpace || n.Removed || lost == 0 || lost+spare <= s.Available() {
		return
	}
	c := truncation{ino: n.Ino, at: uint64(s.Last), used: charge, held: max(s.Used()+lost, use) - use}
	c.margin = s.regrowMargin(&c, use)
	t.listTruncation(layout.TruncationsKey, c)
}

// noteTruncationAboveQuotas lists a file whose owner or directory is above its quota, or may
// return there. It gets the file's charge before the truncation, which the quotas still count.
func (t *Table) noteTruncationAboveQuotas(n *Inode, charge uint64) {
	if t.State.FeatureLevel < fsop.LevelReplace || n.Removed || charge == n.Used {
		return
	}
	note := func(key tree.Key, account uint64, o layout.Ownership) {
		if o.BytesMax == 0 {
			return
		}
		list, i := t.View().truncations(key, n.Ino, account)
		if i >= 0 && o.Bytes <= o.BytesMax && list[i].margin > o.BytesMax {
			return // or a file that is rewritten every minute would keep the former use for ever
		}
		if max(o.Bytes, formerUse(list, account)) > o.BytesMax {
			t.listTruncation(key, truncation{ino: n.Ino, at: uint64(t.State.Last), used: charge, margin: o.Bytes, account: account})
		}
	}
	note(layout.OwnerTruncationsKey, uint64(n.UID), t.View().userQuota(n.UID))
	var buf QuotaList
	for _, q := range t.View().QuotasAbove(n, &buf) {
		note(layout.ExportTruncationsKey, q.Dir, q.Ownership)
	}
}

// listTruncation appends an entry to a list, and merges the file's earlier one into it.
func (t *Table) listTruncation(key tree.Key, c truncation) {
	list, i := t.View().truncations(key, c.ino, c.account)
	if i >= 0 {
		if t.State.FeatureLevel >= fsop.LevelReplace { // or the file could borrow the margins of others
			c.held = max(c.held, list[i].held)
		}
		if c.account == list[i].account {
			c.used, c.margin = max(c.used, list[i].used), max(c.margin, list[i].margin)
		}
		list = slices.Delete(list, i, i+1)
	}
	list = append(list, c)
	b := t.page[:0]
	for _, c := range list[max(0, len(list)-truncationsMax):] {
		b = layout.AppendNumbers(b, c.fields(key)...)
	}
	t.tree.Put(key, b)
}

// regrowMargin lets a file that has freed its pages bring the use back to what it was. A small one
// gets more, because removals may go on meanwhile. Each round could add to that, so it has a cap.
func (s *State) regrowMargin(c *truncation, use uint64) uint64 {
	excess, more := use-min(use, s.Limit()), s.Limit()/regrowPart
	switch {
	case c.held > 0 && s.FeatureLevel >= fsop.LevelReplace:
		return max(excess, s.heldMargin(c, use))
	case c.held > 0:
		return more
	case c.used > fsop.SmallFileMax:
		return excess
	}
	return min(excess+more, max(excess, s.Limit()/shrunkPart))
}

// heldMargin returns the margin for a file whose old contents a snapshot holds. A large file gets
// none if it cannot grow back within it, because it would only take it from other files.
func (s *State) heldMargin(c *truncation, use uint64) uint64 {
	margin := s.Limit() / regrowPart
	if c.used <= fsop.SmallFileMax {
		return margin
	}
	margin -= margin / smallFilesPart
	if use+c.held > s.Limit()+margin {
		return 0
	}
	return margin
}

// exceedsQuota reports whether so many more bytes of a file exceed a quota, unless they only
// bring the file and the use back to what that quota's list says.
func (v View) exceedsQuota(key tree.Key, account uint64, o layout.Ownership, n *Inode, bytes uint64) bool {
	if !Exceeds(o.Bytes, bytes, o.BytesMax) {
		return false
	}
	list, i := v.truncations(key, n.Ino, account)
	return i < 0 || n.Used+bytes > list[i].used || o.Bytes+bytes > formerUse(list, account)
}

// mayRegrow reports whether a file may take so many bytes back although they do not fit. kept is
// what snapshots take besides.
func (v View) mayRegrow(n *Inode, bytes, kept uint64) bool {
	s := v.State
	if bytes == 0 || !s.FitsLive(bytes) || s.disksHaveShrunk() {
		return false
	}
	list, i := v.truncations(layout.TruncationsKey, n.Ino, 0)
	if i < 0 || n.Used+bytes > list[i].used {
		return false
	}
	if list[i].held > 0 { // otherwise any entry's margin counts, because the others may have grown back first
		list = list[i : i+1]
	}
	return slices.ContainsFunc(list, func(c truncation) bool { return s.Used()+bytes+kept <= s.Limit()+c.margin })
}
