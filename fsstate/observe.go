package fsstate

import "bfsd/internal/tree"

// Observe reads an object for a Copy (copy.go): its attributes, and those of the directories above it that decide its
// export. Of a directory it also reads all entries and their attributes, if these take at most Entries bytes.
type Observe struct {
	Object  Handle
	Entries uint32
	Begin   bool // the Copy is empty: it also needs to know by which rules queries are answered
}

// ObserveMax bounds Observe.Entries, in bytes.
const ObserveMax = 512 << 10

// ObserveResult answers Observe.
type ObserveResult struct {
	Head
	Facts []byte // see effects.go
	Whole bool   // the object is a directory, and Facts has all its entries
	Rules Rules  // with Begin, like the following fields
	Seed  Seed
	// Policy is the export policy; nil if there is none.
	Policy *Policy
}

// Kind implements Args.
func (*Observe) Kind() Kind { return KindObserve }

func (a *Observe) check() *OpError {
	if a.Entries > ObserveMax {
		return refuse(EINVAL, "entries of up to %d bytes, %d at most", a.Entries, ObserveMax)
	}
	return nil
}

func (v view) observe(via FrontEnd, a *Observe) *ObserveResult {
	v = v.remembering()
	var n inode
	if s := v.load(a.Object, &n); s != OK {
		return &ObserveResult{Head: Head{s}}
	}
	if !v.servedBy(via, &n) {
		return &ObserveResult{Head: Head{EACCES}}
	}
	r := &ObserveResult{Facts: appendFact([]byte{effectsFormat}, v.Reader, inodeKey(n.ino))}
	if a.Begin {
		r.Rules, r.Seed = v.super.rules, v.super.seed
		if v.super.policy != nil {
			r.Policy = &v.super.policy.Policy
		}
		if v.Has(directoryKey) {
			r.Facts = appendFact(r.Facts, v.Reader, directoryKey)
		}
	}
	switch n.typ {
	case TypeSymlink:
		r.Facts = appendFact(r.Facts, v.Reader, pageKey(n.ino, 0))
	case TypeDirectory:
		if whole, ok := v.observeEntries(via, &n, r.Facts, int(a.Entries)); ok {
			r.Facts, r.Whole = whole, true
		}
	default:
	}
	r.Facts = v.observeWay(via, &n, r.Facts)
	return r
}

// observeWay appends the attributes of the directory above an object, which listings show, and of the others up to the
// exported one.
func (v view) observeWay(via FrontEnd, n *inode, b []byte) []byte {
	p := v.super.policy
	for at := *n; at.parent != 0 && at.ino != rootIno && len(b) < 2*ObserveMax; {
		if p != nil && p.regions[at.ino] != nil && !p.wholeTree() || !v.inode(at.parent, &at) || !v.servedBy(via, &at) {
			break
		}
		b = appendFact(b, v.Reader, inodeKey(at.ino))
		if p == nil || p.wholeTree() {
			break
		}
	}
	return b
}

// observeEntries appends a directory's entries with their attributes; false if the front end may not see them all, or if
// they take more than limit bytes.
func (v view) observeEntries(via FrontEnd, dir *inode, b []byte, limit int) (whole []byte, ok bool) {
	if limit == 0 || dir.size > uint64(limit) || !v.mayBeListed(via, dir) || !v.mayFit(dir, limit) {
		return nil, false
	}
	whole, limit, ok = b, limit+len(b), true
	lo, hi := entryRange(dir.ino, 0)
	v.Scan(lo, hi, func(k tree.Key, value []byte) bool {
		var n inode
		ino, _, valid := parseEntry(value)
		if ok = valid && v.inode(ino, &n) && len(whole) <= limit; !ok {
			return false
		}
		whole = appendFact(whole, v.Reader, k)
		if n.typ == TypeDirectory && !v.servedBy(via, &n) {
			return true // its name shows, as in a listing
		}
		whole = appendFact(whole, v.Reader, inodeKey(ino))
		if n.typ == TypeSymlink {
			whole = appendFact(whole, v.Reader, pageKey(ino, 0))
		}
		return true
	})
	return whole, ok
}

// mayFit reports whether the names of a directory leave room for their attributes. It reads no inode, because each of those may take a search on the disk.
func (v view) mayFit(dir *inode, limit int) (fits bool) {
	const attributes = factHead + inodeLen
	if v.super.policy != nil { // it may hide the attributes of subdirectories
		limit += int(dir.nlink) * attributes
	}
	fits = true
	lo, hi := entryRange(dir.ino, 0)
	v.Scan(lo, hi, func(_ tree.Key, entry []byte) bool {
		fits = limit >= 0
		limit -= factHead + len(entry) + attributes
		return fits
	})
	return fits
}

// mayBeListed reports whether some user of a front end may list and search a directory. Front ends choose the user that
// they claim, so it may then see all names anyway.
func (v view) mayBeListed(via FrontEnd, dir *inode) bool {
	const wanted = mayRead | mayExec
	p := v.super.policy
	if p == nil {
		return true
	}
	region, _ := v.region(dir)
	for _, i := range p.regions[region] {
		e := &p.Exports[i]
		if !e.isFor(via) {
			continue
		}
		anon := Cred{UID: e.AnonUID, GID: e.AnonGID}
		switch {
		case e.Squash == SquashNone, dir.permits(&anon, wanted):
			return true
		case e.Squash == SquashRoot && (dir.mode&wanted == wanted || dir.uid != 0 && dir.mode>>6&wanted == wanted || dir.gid != 0 && dir.mode>>3&wanted == wanted):
			return true
		}
	}
	return false
}
