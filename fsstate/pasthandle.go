package fsstate

import (
	"crypto/sha256"
	"encoding/binary"
)

// A handle in a snapshot has the layer's bits in its inode number, so programs take no two versions for one file, and front ends need not know
// about snapshots. Its generation is mixed with the snapshot's salt: a live handle does not lead to old versions that were in closed
// directories, and a handle goes stale with its snapshot. An operation on such a handle runs on the snapshot's view with the plain handle.
//
// A kernel keeps each directory in one place of its tree, and moves it when it meets the handle elsewhere. But a/.snapshot/s/b and
// .snapshot/s/a/b are the same directory. So a directory's handle also has its level: 1 for an entry of .snapshot, 2 for the entries of that,
// and so on. ".." then leads back the way that the client came. Level 0 is for files, and for handles from before rulesRestore.

// inPast reports whether an operation names an object in a snapshot, or a directory .snapshot.
func (v view) inPast(args Args) bool {
	h := pastHandle(args)
	return h != nil && (v.super.snapshots != nil || v.hasSnapshotDirs() && h.Ino&^inoLast == snapshotDirBits)
}

// InSnapshot reports whether a handle names an object in a snapshot, or a directory .snapshot.
func (h Handle) InSnapshot() bool { return h.Ino > inoLast }

func pastHandle(args Args) *Handle {
	for _, h := range objectsOf(args) {
		if h != nil && h.InSnapshot() {
			return h
		}
	}
	return nil
}

// The level is in the highest bits of a generation.
const (
	levelShift = 48
	levelMax   = 1<<(64-levelShift) - 1
)

// handle returns the snapshot's handle of level 0.
func (l *layer) handle(plain Handle) Handle { return l.handleAt(plain, 0) }

func (l *layer) handleAt(plain Handle, level uint64) Handle {
	var buf [len(l.Salt) + 8]byte
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(append(buf[:0], l.Salt[:]...), level<<levelShift|plain.Ino))
	gen := plain.Gen ^ binary.BigEndian.Uint64(sum[:])
	if level > 0 {
		gen = level<<levelShift | gen&(1<<levelShift-1)
	}
	return Handle{Ino: layerBits(l.ID) | plain.Ino, Gen: gen}
}

// attr returns the attributes of an object as the snapshot shows them, at a level if it is a directory.
func (l *layer) attr(plain *Attr, level uint64) *Attr {
	if plain == nil {
		return nil
	}
	if plain.Type != TypeDirectory {
		level = 0
	}
	a, h := *plain, l.handleAt(Handle{plain.Ino, plain.Gen}, level)
	a.Ino, a.Gen = h.Ino, h.Gen
	return &a
}

// entry returns the attributes of what a name leads to from a directory at a level; nil if there are none, or if it is too deep.
func (v view) entry(dir Handle, level uint64, name string, plain *Attr) *Attr {
	var live inode
	switch {
	case plain == nil || level == 0:
	case name == ".." && level == 1 && v.present().inode(dir.Ino, &live):
		return v.snapshotDir(&live).attr()
	case name == ".." && level == 1:
		return nil
	case plain.Ino == dir.Ino:
	case name == "..":
		level--
	case level == levelMax && plain.Type == TypeDirectory:
		return nil
	default:
		level++
	}
	return v.past.attr(plain, level)
}

// enter returns the view that a handle belongs to, and the plain handle. For a directory .snapshot these are the live view and the directory
// that it is in.
func (v view) enter(h Handle) (in view, plain Handle, s Status) {
	var n inode
	if h.Ino&^inoLast == snapshotDirBits {
		if plain = (Handle{Ino: h.Ino & inoLast, Gen: h.Gen ^ v.snapshotDirSalt()}); !v.hasSnapshotDirs() || v.loadDir(plain, &n) != OK {
			return v, plain, ESTALE
		}
		return v, plain, OK
	}
	l := v.super.snapshots.find(func(l *layer) bool { return layerBits(l.ID) == h.Ino&^inoLast })
	if l == nil || !v.of(l).inode(h.Ino&inoLast, &n) {
		return v, plain, ESTALE
	}
	leveled := n.typ == TypeDirectory && v.super.rules >= rulesRestore
	if plain = n.handle(); h != l.handle(plain) && (!leveled || h != l.handleAt(plain, h.Gen>>levelShift)) {
		return v, plain, ESTALE
	}
	return v.of(l), plain, OK
}

// changePast answers an operation in a snapshot that is no query. Nobody can write there, so shared locks need no record: programs such as
// SQLite take them before they read.
func (v view) changePast(op *Op) Result {
	in, plain, s := v.enter(*pastHandle(op.Args))
	if s != OK {
		return refused(op, s)
	}
	var n inode
	switch a := op.Args.(type) {
	case *Lock:
		if s = in.lockable(&op.Cred, plain, &n); s == OK && a.Exclusive {
			s = EROFS
		}
	case *Share:
		s = in.lockable(&op.Cred, plain, &n)
	case *Unlock, *LockCancel, *Unshare:
	default:
		s = EROFS
	}
	return refused(op, s)
}

// queryPast answers a read-only operation in a snapshot.
func (v view) queryPast(who caller, op *Op) Result {
	in, h, s := v.enter(*pastHandle(op.Args))
	switch {
	case s != OK:
		return refused(op, s)
	case in.past == nil:
		return v.querySnapshotDir(who, op, h)
	}
	l, level := in.past, uint64(0)
	if given := *pastHandle(op.Args); given != l.handle(h) {
		level = given.Gen >> levelShift
	}
	ask := func(plain Args) Result { return in.result(who, &Op{Cred: op.Cred, Args: plain}) }
	switch a := op.Args.(type) {
	case *GetAttr:
		return &GetAttrResult{Attr: *l.attr(&in.getAttr(&GetAttr{h}).Attr, level)}
	case *Lookup:
		r := ask(&Lookup{h, a.Name}).(*LookupResult)
		switch r.Attr, r.Dir = in.entry(h, level, a.Name, r.Attr), l.attr(r.Dir, level); {
		case r.Status != OK:
		case r.Attr != nil:
			r.Object = Handle{r.Attr.Ino, r.Attr.Gen}
		case a.Name == "..":
			r.Status, r.Object = ENOENT, Handle{} // as in a directory that was removed
		default:
			r.Status, r.Object = ENAMETOOLONG, Handle{}
		}
		return r
	case *Access:
		r := ask(&Access{h, a.Mask}).(*AccessResult)
		r.Attr, r.Granted = l.attr(r.Attr, level), r.Granted&^v.withheld(r.Attr)
		return r
	case *ReadLink:
		r := ask(&ReadLink{h}).(*ReadLinkResult)
		r.Attr = l.attr(r.Attr, level)
		return r
	case *Read:
		r := ask(&Read{h, a.Offset, a.Count}).(*ReadResult)
		r.Attr = l.attr(r.Attr, level)
		return r
	case *ReadDir:
		plain := *a
		plain.Dir = h
		return in.pastListing(h, level, ask(&plain).(*ReadDirResult))
	case *StatFS:
		return v.statSnapshots(l.attr(&in.getAttr(&GetAttr{h}).Attr, level))
	case *LockTest:
		return refused(op, in.lockable(&op.Cred, h, new(inode)))
	}
	return refused(op, ESTALE)
}

// pastListing gives the snapshot's handles to the listing of a directory at a level.
func (v view) pastListing(dir Handle, level uint64, r *ReadDirResult) *ReadDirResult {
	r.Dir = v.past.attr(r.Dir, level)
	for i := range r.Entries {
		e := &r.Entries[i]
		e.Ino, e.Gen, e.Attr = layerBits(v.past.ID)|e.Ino, 0, v.entry(dir, level, e.Name, e.Attr)
		if e.Attr != nil {
			e.Gen = e.Attr.Gen
		}
		if e.Name == ".." && level == 1 {
			e.Ino = snapshotDirBits | dir.Ino
		}
	}
	return r
}
