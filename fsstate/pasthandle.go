package fsstate

import (
	"crypto/sha256"
	"encoding/binary"
)

// A handle in a snapshot has the layer's bits in its inode number, so programs take no two versions for one file, and front ends need not know
// about snapshots. Its generation is mixed with the snapshot's salt: a live handle does not lead to old versions that were in closed
// directories, and a handle goes stale with its snapshot. An operation on such a handle runs on the snapshot's view with the plain handle.

// inPast reports whether an operation names an object in a snapshot, or a directory .snapshot.
func (v view) inPast(args Args) bool { return v.super.snapshots != nil && pastHandle(args) != nil }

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

// mixed turns a plain generation into that of the snapshot's handle, and back.
func (l *layer) mixed(ino, gen uint64) uint64 {
	var buf [len(l.Salt) + 8]byte
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(append(buf[:0], l.Salt[:]...), ino))
	return gen ^ binary.BigEndian.Uint64(sum[:])
}

func (l *layer) handle(plain Handle) Handle {
	return Handle{Ino: layerBits(l.ID) | plain.Ino, Gen: l.mixed(plain.Ino, plain.Gen)}
}

// attr returns the attributes of an object as the snapshot shows them.
func (l *layer) attr(plain *Attr) *Attr {
	if plain == nil {
		return nil
	}
	a, h := *plain, l.handle(Handle{plain.Ino, plain.Gen})
	a.Ino, a.Gen = h.Ino, h.Gen
	return &a
}

// enter returns the view that a handle belongs to, and the plain handle. For a directory .snapshot these are the live view and the directory
// that it is in.
func (v view) enter(h Handle) (in view, plain Handle, s Status) {
	in, plain = v, Handle{Ino: h.Ino & inoLast, Gen: h.Gen}
	var n inode
	if h.Ino&^inoLast == snapshotDirBits {
		if !v.super.snapshots.visible() || v.loadDir(plain, &n) != OK {
			return in, plain, ESTALE
		}
		return in, plain, OK
	}
	l := v.super.snapshots.find(func(l *layer) bool { return layerBits(l.ID) == h.Ino&^inoLast })
	if l == nil {
		return in, plain, ESTALE
	}
	in, plain.Gen = v.of(l), l.mixed(plain.Ino, h.Gen)
	return in, plain, in.load(plain, &n)
}

// admitPast is admit for an operation in a snapshot.
func (v view) admitPast(who caller, o *Op) Status {
	in, plain, s := v.enter(*pastHandle(o.Args))
	if s != OK {
		return s
	}
	if v.super.policy != nil {
		var n inode
		in.load(plain, &n)
		if o.Cred, s = in.admitFormer(who, o.Cred, &n); s != OK {
			return s
		}
	}
	if o.Args.Kind().operation().effect == changesFiles {
		return EROFS
	}
	return OK
}

// admitFormer applies today's policy to an object in a snapshot, and returns the squashed credential. Exported directories may have been moved or
// replaced since, so the caller needs both exports: that of the directories which were above the object, and that of the path which it had.
func (v view) admitFormer(who caller, c Cred, n *inode) (Cred, Status) {
	for _, by := range [...]view{v, v.byPaths()} {
		region, ok := by.region(n)
		export, admitted := by.super.policy.find(region, who.via, who.machine)
		if !ok || !admitted {
			return c, EACCES
		}
		c = export.squash(c)
	}
	return c, OK
}

// byPaths returns the view with a policy that exports the directories which it has at the exports' paths.
func (v view) byPaths() view {
	if v.past == nil || v.super.policy.wholeTree() {
		return v
	}
	s, p := *v.super, *v.super.policy
	p.regions = make(map[uint64][]int, len(p.Exports))
	for i := range p.Exports {
		if dir, status := v.directoryAt(p.Exports[i].Path); status == OK {
			p.regions[dir] = append(p.regions[dir], i)
		}
	}
	s.policy, v.super = &p, &s
	return v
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
	l := in.past
	ask := func(plain Args) Result { return in.result(who, &Op{Cred: op.Cred, Args: plain}) }
	switch a := op.Args.(type) {
	case *GetAttr:
		return &GetAttrResult{Attr: *l.attr(&in.getAttr(&GetAttr{h}).Attr)}
	case *Lookup:
		r := ask(&Lookup{h, a.Name}).(*LookupResult)
		if r.Attr, r.Dir = l.attr(r.Attr), l.attr(r.Dir); r.Status == OK {
			r.Object = l.handle(r.Object)
		}
		return r
	case *Access:
		r := ask(&Access{h, a.Mask}).(*AccessResult)
		if r.Attr = l.attr(r.Attr); !r.Attr.Type.special() {
			r.Granted &^= AccessModify | AccessExtend | AccessDelete
		}
		return r
	case *ReadLink:
		r := ask(&ReadLink{h}).(*ReadLinkResult)
		r.Attr = l.attr(r.Attr)
		return r
	case *Read:
		r := ask(&Read{h, a.Offset, a.Count}).(*ReadResult)
		r.Attr = l.attr(r.Attr)
		return r
	case *ReadDir:
		plain := *a
		plain.Dir = h
		return l.listing(ask(&plain).(*ReadDirResult))
	case *StatFS:
		return v.statSnapshots(l.attr(&in.getAttr(&GetAttr{h}).Attr))
	case *LockTest:
		return refused(op, in.lockable(&op.Cred, h, new(inode)))
	}
	return refused(op, ESTALE)
}

func (l *layer) listing(r *ReadDirResult) *ReadDirResult {
	r.Dir = l.attr(r.Dir)
	for i := range r.Entries {
		e := &r.Entries[i]
		if e.Ino, e.Attr = layerBits(l.ID)|e.Ino, l.attr(e.Attr); e.Attr != nil {
			e.Gen = e.Attr.Gen
		}
	}
	return r
}
