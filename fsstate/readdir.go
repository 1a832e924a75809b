package fsstate

import "bfsd/internal/tree"

// Cookies of "." and "..", which are not stored. The cookie of any other entry is its slot, from slotEntry on.
const (
	cookieDot    = 1
	cookieDotDot = 2
)

// listMax bounds the encoded entries of one listing, whatever the caller's limits allow.
const listMax = IOMax

// listKeysMax bounds the keys that a listing in a snapshot looks at: it has to pass all entries that were made since.
const listKeysMax = 1 << 14

// The most bytes that an entry takes in an encoded ReadDirResult, without its name.
const (
	listEntryMax     = 40
	listEntryPlusMax = 160
)

// listing is a ReadDir in progress.
type listing struct {
	v     view
	a     *ReadDir
	r     *ReadDirResult
	spent [2]uint64 // of each limit
	bytes uint64
	plus  bool // entries get their handles and attributes

	skipped uint64 // the cookie at which it has given up looking for entries; 0: it has not
}

func (v view) readDir(c *Cred, a *ReadDir) *ReadDirResult {
	var dir inode
	if s := v.loadDir(a.Dir, &dir); s != OK {
		return &ReadDirResult{Head: Head{s}, Dir: dir.attrIf(s == ENOTDIR)}
	}
	return v.list(c, &dir, a, func(l *listing) bool { return l.fill(&dir) })
}

// list lists a directory, whose entries fill adds.
func (v view) list(c *Cred, dir *inode, a *ReadDir, fill func(*listing) (eof bool)) *ReadDirResult {
	if !dir.permits(c, mayRead) {
		return &ReadDirResult{Head: Head{EACCES}, Dir: dir.attr()}
	}
	if !a.resumable() {
		return &ReadDirResult{Head: Head{EBADCOOKIE}, Dir: dir.attr()}
	}
	l := listing{v: v, a: a, r: &ReadDirResult{Dir: dir.attr()}}
	l.plus = a.Plus && (v.super.rules < rulesFences || dir.permits(c, mayExec)) // a handle leads past the permission to search
	l.r.EOF = fill(&l)
	if len(l.r.Entries) == 0 && !l.r.EOF {
		l.r.Status = EINVAL
		if l.skipped != 0 {
			l.r.Status, l.r.Verf = EAGAIN, l.skipped // see Op.Rest
		}
	}
	return l.r
}

// resumable reports whether a listing may have returned the cookie. The verifier is always 0: cookies belong to entries, so none
// goes stale (RFC 1813 §3.3.16).
func (a *ReadDir) resumable() bool {
	return a.Cookie <= cookieDotDot && (a.Cookie == 0 || a.Verf == 0) ||
		a.Cookie >= slotEntry && a.Cookie <= slotEntryMax && a.Verf == 0
}

// fill adds the entries after the cookie and reports whether it reached the end.
func (l *listing) fill(dir *inode) bool {
	if l.a.Cookie < cookieDot && !l.add([]byte("."), cookieDot, dir.ino) {
		return false
	}
	if l.a.Cookie < cookieDotDot && !l.add([]byte(".."), cookieDotDot, dir.parent) {
		return false
	}
	if l.v.needed != nil {
		l.v.needed.entries(dir.ino)
	}
	whole := true
	lo, hi := entryRange(dir.ino, l.a.Cookie)
	add := func(k tree.Key, b []byte) bool {
		if ino, name, ok := parseEntry(b); ok {
			whole = l.add(name, k.Lo, ino)
		}
		return whole
	}
	if l.v.past == nil {
		l.v.Scan(lo, hi, add)
	} else {
		l.skipped = l.v.scanPast(lo, hi, listKeysMax, add)
	}
	return whole && l.skipped == 0
}

// add adds an entry if the limits allow.
func (l *listing) add(name []byte, cookie, ino uint64) bool {
	size := uint64(listEntryMax + len(name))
	if l.a.Plus {
		size = uint64(listEntryPlusMax + len(name))
	}
	if l.bytes+size > listMax {
		return false
	}
	spent := l.spent
	for i, limit := range l.a.Limits {
		if limit == (DirLimit{}) {
			continue
		}
		spent[i] += uint64(limit.PerEntry) + uint64(len(name)+3)&^3
		if spent[i] > uint64(limit.Bytes) {
			return false
		}
	}
	l.spent, l.bytes = spent, l.bytes+size
	e := DirEntry{Name: string(name), Cookie: cookie, Ino: ino}
	if l.plus {
		var n inode
		if l.v.inode(ino, &n) {
			e.Gen, e.Attr = n.gen, n.attr()
		}
	}
	l.r.Entries = append(l.r.Entries, e)
	return true
}
