package audit

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
)

// checksMax is how many files one poll checks before their minute is over. It bounds the load on
// a busy cluster, where files then take turns.
const checksMax = 4 * fsop.ListManyMax

// mergeWindow is how long a record stands for its caller's further changes of the file.
const mergeWindow = uint64(fsop.Minute)

// recentFiles finds the changes that have no record, because the replicas have merged them into an
// earlier one. It has the regular files with such a record in the last minute, by inode, and
// compares their times with those that records explain.
type recentFiles map[uint64]*recentFile

type recentFile struct {
	Entry                  // the record that stands for further changes; without paths
	newest       uint64    // the number of the last record that can do so
	last         uint64    // the number of the file's last record of any kind
	ctime, mtime fsop.Time // the file's times, as far as they have been reported
	bound        bool      // mtime is only an upper bound: the file was written before the follower began
	checked      uint64    // the file had those times at this number
	shown        bool      // it is below the followed path. Others are checked once, since they may move there
}

// note takes the next record. wanted says that it passes all filters but the path, and shown that
// it passes all. Changes up to the number done need no report.
func (files recentFiles) note(e *Entry, wanted, shown bool, done uint64) {
	f := files[e.Ino]
	merges := wanted && e.Type == fsop.TypeRegular && fsop.Wrote <= e.Change && e.Change <= fsop.Attributes
	if f == nil && !merges {
		return
	}
	if f == nil {
		f = new(recentFile)
		files[e.Ino] = f
	}
	if merges {
		f.standFor(e)
	}
	// A hard link that comes or goes elsewhere is not shown, and its ctime may hide a merged change.
	if hides := wanted && !shown && f.shown && e.Change < fsop.Wrote; !hides {
		f.ctime = e.Time
	}
	f.last = e.Number
	f.shown = f.shown || shown
	if e.Change == fsop.Wrote {
		f.mtime, f.bound = e.Time, false
		f.checked = e.Number
	}
	if done > e.Number {
		f.ctime += fsop.Time(done - e.Number)
		f.mtime, f.bound = f.ctime, true
		f.checked = done
	}
}

// showAll treats all files as below the followed path. A directory that moves there may bring any.
func (files recentFiles) showAll() {
	for _, f := range files {
		f.shown = true
	}
}

// standFor makes a record the one that further changes are reported as. A write outranks others.
func (f *recentFile) standFor(e *Entry) {
	if f.newest == 0 {
		f.checked = e.Number
	}
	f.newest = e.Number
	if f.Change == fsop.Wrote && e.Change != fsop.Wrote {
		return
	}
	f.Entry = Entry{Record: e.Record, Source: e.Source}
	f.Dir, f.Name = 0, ""
	f.Machine = strings.Clone(e.Machine) // or it would keep the record's chunk
}

func (f *recentFile) closedAt(number uint64) bool { return number > f.newest+mergeWindow }

// due returns the files to check when the last change has a number.
func (files recentFiles) due(newest uint64) []uint64 {
	var closed, open []uint64
	for ino, f := range files {
		switch {
		case f.closedAt(newest):
			closed = append(closed, ino)
		case f.shown && f.checked < newest:
			open = append(open, ino)
		}
	}
	slices.SortFunc(open, func(a, b uint64) int { return cmp.Compare(files[a].checked, files[b].checked) })
	return append(closed, open[:min(len(open), checksMax)]...)
}

// readAttrs returns the attributes of inodes. They are nil for one that is gone.
func readAttrs(with Ask, inodes []uint64) (map[uint64]*fsop.Attr, error) {
	attrs := map[uint64]*fsop.Attr{}
	for len(inodes) > 0 {
		var asked []fsop.Cursor
		for _, ino := range inodes[:min(len(inodes), fsop.ListManyMax)] {
			asked = append(asked, fsop.Cursor{Ino: ino, Slot: fsop.OwnAttr})
		}
		r, err := ask[*fsop.ListManyResult](with, &fsop.ListMany{Lists: asked})
		if err != nil {
			return nil, err
		}
		for i, list := range r.Lists {
			attrs[inodes[i]] = nil
			if len(list.Names) > 0 {
				attrs[inodes[i]] = list.Names[0].Attr
			}
		}
		inodes = inodes[len(r.Lists):]
	}
	return attrs, nil
}

// compare returns an entry for each file that has changed without a record, the oldest first. The
// attributes were read after the change with the number newest, and before the records last noted.
func (files recentFiles) compare(attrs map[uint64]*fsop.Attr, newest uint64) (changed []Entry) {
	for _, ino := range slices.Sorted(maps.Keys(attrs)) {
		f, attr := files[ino], attrs[ino]
		if f.last > newest {
			continue // a record may have overtaken the attributes; the next poll reads them again
		}
		if attr != nil && f.update(attr) {
			e := f.Entry
			e.Time, e.Merged = attr.Ctime, true
			changed = append(changed, e)
		}
		f.checked = newest
		if attr == nil || f.closedAt(newest) {
			delete(files, ino)
		}
	}
	slices.SortStableFunc(changed, func(a, b Entry) int { return cmp.Compare(a.Time, b.Time) })
	return changed
}

// update takes the file's attributes, and reports whether they show a change that is news.
func (f *recentFile) update(attr *fsop.Attr) bool {
	if attr.Ctime < f.ctime {
		return false
	}
	// The record of a rename explains the ctime, but not a write before it.
	otherMtime := attr.Mtime > f.mtime || (attr.Mtime < f.mtime && !f.bound)
	written := f.Change == fsop.Wrote && otherMtime
	changed := written || attr.Ctime > f.ctime
	f.ctime, f.mtime, f.bound = attr.Ctime, attr.Mtime, false
	return changed
}

// checkedUpTo returns the number, at most limit, up to which all merged changes are reported.
func (files recentFiles) checkedUpTo(limit uint64) uint64 {
	for _, f := range files {
		if f.shown {
			limit = min(limit, f.checked)
		}
	}
	return limit
}
