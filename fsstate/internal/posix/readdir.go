package posix

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// Cookies of "." and "..", which are not stored. The cookie of any other entry is its slot, from
// SlotEntry on.
const (
	CookieDot    = 1
	CookieDotDot = 2
)

// listMax bounds the encoded entries of one listing, whatever the caller's limits allow.
const listMax = fsop.IOMax

// ListedMax bounds the inodes that a listing reads, because each may take a search on the disk.
const ListedMax = 512

// The most bytes that an entry takes in an encoded ReadDirResult, without its name.
const (
	listEntryMax     = 40
	listEntryPlusMax = 160
)

// Listing is a ReadDir in progress.
type Listing struct {
	v     inodes.View
	a     *fsop.ReadDir
	R     *fsop.ReadDirResult
	spent [2]uint64 // of each limit
	bytes uint64
	plus  bool // entries get their handles and attributes

	skipped uint64 // the cookie at which it has given up looking for entries; 0: it has not
}

// ReadDir answers fsop.ReadDir.
func ReadDir(v inodes.View, c *fsop.Cred, a *fsop.ReadDir) *fsop.ReadDirResult {
	var dir inodes.Inode
	if s := v.LoadDir(a.Dir, &dir); s != fsop.OK {
		return &fsop.ReadDirResult{Head: fsop.Head{Status: s}, Dir: attrIf(&dir, s == fsop.ENOTDIR)}
	}
	return List(v, c, &dir, a, func(l *Listing) bool { return l.fill(&dir) })
}

// List lists a directory, whose entries fill adds.
func List(v inodes.View, c *fsop.Cred, dir *inodes.Inode, a *fsop.ReadDir, fill func(*Listing) (eof bool)) *fsop.ReadDirResult {
	if !dir.Permits(c, inodes.MayRead) {
		return &fsop.ReadDirResult{Head: fsop.Head{Status: fsop.EACCES}, Dir: dir.Attr()}
	}
	if !resumable(a) {
		return &fsop.ReadDirResult{Head: fsop.Head{Status: fsop.EBADCOOKIE}, Dir: dir.Attr()}
	}
	l := Listing{v: v, a: a, R: &fsop.ReadDirResult{Dir: dir.Attr()}}
	l.plus = a.Plus && (v.State.FeatureLevel < fsop.LevelFences || dir.Permits(c, inodes.MayExec)) // a handle leads past the permission to search
	l.R.EOF = fill(&l)
	if l.plus {
		v.Each(len(l.R.Entries), func(i int) {
			var n inodes.Inode
			if e := &l.R.Entries[i]; e.Attr == nil && v.Inode(e.Ino, &n) {
				e.Gen, e.Attr = n.Gen, n.Attr()
			}
		})
	}
	if len(l.R.Entries) == 0 && !l.R.EOF {
		l.R.Status = fsop.EINVAL
		if l.skipped != 0 {
			l.R.Status, l.R.Verf = fsop.EAGAIN, l.skipped // see Op.Rest
		}
	}
	return l.R
}

// resumable reports whether a listing may have returned the cookie. The verifier is always 0:
// cookies belong to entries, so none goes stale (RFC 1813 §3.3.16).
func resumable(a *fsop.ReadDir) bool {
	return a.Cookie <= CookieDotDot && (a.Cookie == 0 || a.Verf == 0) ||
		a.Cookie >= layout.SlotEntry && a.Cookie <= layout.SlotEntryMax && a.Verf == 0
}

// fill adds the entries after the cookie and reports whether it reached the end.
func (l *Listing) fill(dir *inodes.Inode) bool {
	if l.a.Cookie < CookieDot && !l.Add([]byte("."), CookieDot, dir.Ino) {
		return false
	}
	if l.a.Cookie < CookieDotDot && !l.Add([]byte(".."), CookieDotDot, dir.Parent) {
		return false
	}
	whole := true
	l.skipped = l.v.Entries(dir.Ino, l.a.Cookie, func(name []byte, cookie, ino uint64) bool {
		whole = l.Add(name, cookie, ino)
		return whole
	})
	return whole && l.skipped == 0
}

// Add adds an entry if the limits allow.
func (l *Listing) Add(name []byte, cookie, ino uint64) bool {
	size := uint64(listEntryMax + len(name))
	if l.a.Plus {
		size = uint64(listEntryPlusMax + len(name))
	}
	if l.bytes+size > listMax || l.plus && len(l.R.Entries) == ListedMax && l.v.State.FeatureLevel >= fsop.LevelReach {
		return false
	}
	spent := l.spent
	for i, limit := range l.a.Limits {
		if limit == (fsop.DirLimit{}) {
			continue
		}
		spent[i] += uint64(limit.PerEntry) + uint64(len(name)+3)&^3
		if spent[i] > uint64(limit.Bytes) {
			return false
		}
	}
	l.spent, l.bytes = spent, l.bytes+size
	l.R.Entries = append(l.R.Entries, fsop.DirEntry{Name: string(name), Cookie: cookie, Ino: ino})
	return true
}
