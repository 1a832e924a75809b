package fsstate

import (
	"slices"

	"bfsd/internal/tree"
)

// Nobody reads through a snapshot what they could read neither then nor now. Modes are those of the snapshot's time, also on the way down from
// the export of that time. A kernel shares its lookups among its users, so every operation checks that way, not only the lookup.

// admitPast is admit for an operation in a snapshot.
func (v view) admitPast(who caller, o *Op) Status {
	in, plain, s := v.enter(*pastHandle(o.Args))
	if s != OK {
		return s
	}
	var n inode
	in.load(plain, &n)
	if v.super.policy != nil {
		if o.Cred, s = in.admitFormer(who, o.Cred, &n); s != OK {
			return s
		}
	}
	if o.Args.Kind().operation().effect == changesFiles {
		return EROFS
	}
	switch o.Args.(type) {
	case *GetAttr, *StatFS, *Unlock, *LockCancel, *Unshare: // as on a file that is open
	default:
		if in.past != nil && v.super.rules >= rulesRestore && in.wayTo(&o.Cred, &n) == wayClosed {
			return EACCES
		}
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
	then := v.formerPolicy()
	if then == v.super.policy {
		return c, OK
	}
	// An export that has ended, or a place that had none, must not open because an export above has taken it over.
	region, ok := v.under(then).region(n)
	if ok && v.super.policy.regions[region] != nil {
		return c, OK
	}
	export, admitted := then.find(region, who.via, who.machine)
	if !ok || !admitted {
		return c, EACCES
	}
	return export.squash(c), OK
}

// byPaths returns the view with a policy that exports the directories which it has at the exports' paths.
func (v view) byPaths() view {
	if v.past == nil || v.super.policy.wholeTree() {
		return v
	}
	p := *v.super.policy
	p.regions = make(map[uint64][]int, len(p.Exports))
	for i := range p.Exports {
		if dir, status := v.directoryAt(p.Exports[i].Path); status == OK {
			p.regions[dir] = append(p.regions[dir], i)
		}
	}
	return v.under(&p)
}

// under returns the view with another policy.
func (v view) under(p *policy) view {
	s := *v.super
	s.policy, v.super = p, &s
	return v
}

// way is what is known about the directories above an object.
type way uint8

const (
	wayClosed way = iota
	wayOpen
	wayTooLong // to look at in one operation
)

// wayTo says whether a user could search all directories from the export of the snapshot's time down to an object, by any of its names.
func (v view) wayTo(c *Cred, n *inode) way {
	steps := 0
	if n.parent != 0 {
		return v.wayAbove(c, *n, &steps)
	}
	result := wayClosed
	stopped := v.locate(namesKey(n.ino, 0), namesKey(n.ino, inoLast), regionDepthMax, func(lo uint64, _ tree.Key) bool {
		result = v.wayAbove(c, inode{parent: lo &^ slotEntry}, &steps)
		return result == wayClosed
	})
	if stopped != 0 {
		return wayTooLong
	}
	return result
}

// wayAbove is wayTo for one name. It adds the directories that it looks at to steps.
func (v view) wayAbove(c *Cred, at inode, steps *int) way {
	for p := v.formerPolicy(); at.ino != rootIno && (p == nil || p.regions[at.ino] == nil); {
		if *steps > regionDepthMax {
			return wayTooLong
		}
		if *steps++; !v.inode(at.parent, &at) || !at.permits(c, mayExec) {
			return wayClosed
		}
	}
	return wayOpen
}

// withheld returns the bits of Access that nobody has to an object in a snapshot. An administrator cannot remove a set-id program or a device
// from there, so they do not work. Their modes stay, for copies.
func (v view) withheld(a *Attr) uint32 {
	const changes = AccessModify | AccessExtend | AccessDelete
	switch guarded := v.super.rules >= rulesRestore; {
	case guarded && (a.Type == TypeBlock || a.Type == TypeChar):
		return changes | AccessRead
	case a.Type.special():
		return 0
	case guarded && a.Type == TypeRegular && setsID(a.Mode):
		return changes | AccessExecute
	}
	return changes
}

// setsID reports whether a program with a mode runs as its owner or its group.
func setsID(mode uint32) bool { return mode&modeSetUID != 0 || mode&modeSetGID != 0 && mode&0o010 != 0 }

// formerPolicy returns the policy of the view's time. Like a pair, a policy goes to the newest layer before it changes.
func (v view) formerPolicy() *policy {
	if v.past != nil {
		for i := range v.super.snapshots.layers {
			if l := &v.super.snapshots.layers[i]; l.ID >= v.past.ID && l.policy != nil {
				return l.policy
			}
		}
	}
	return v.super.policy
}

func formerPolicyKeys(layer uint64) (first, last tree.Key) {
	return tree.Key{Hi: snapshotTag, Lo: 3<<62 | layer<<8}, tree.Key{Hi: snapshotTag, Lo: 3<<62 | layer<<8 | 0xff}
}

// preservePolicy keeps the policy in force for the snapshots of its time.
func (fs *FS) preservePolicy() {
	if l := fs.super.snapshots.newest(); l != nil && fs.super.rules >= rulesRestore && fs.view().of(l).formerPolicy() == fs.super.policy {
		fs.putFormerPolicy(fs.changeSnapshots().newest(), fs.view().policy())
	}
}

// putFormerPolicy gives a valid policy to a layer that may be changed.
func (fs *FS) putFormerPolicy(l *layer, p Policy) {
	first, last := formerPolicyKeys(l.ID)
	fs.putParts(first, last, appendValue(nil, &p))
	l.policy, _ = p.inUse(fs.view())
}

// loadFormerPolicy reads a layer's policy, nil if it has none.
func (v view) loadFormerPolicy(layer uint64) (_ *policy, ok bool) {
	var b []byte
	first, last := formerPolicyKeys(layer)
	v.Scan(first, last, func(_ tree.Key, part []byte) bool {
		b = append(b, part...)
		return true
	})
	var p Policy
	if b == nil || decodeAll(b, &p) != nil {
		return nil, b == nil
	}
	u, err := p.inUse(v)
	return u, err == nil
}

// passPolicyOn takes the policy from a layer that is about to go, and gives it to the one before if that has none.
func (fs *FS) passPolicyOn(s *snapshots, id uint64) {
	if i, _ := s.layerOf(id); s.layers[i].policy != nil {
		if i > 0 && s.layers[i-1].policy == nil {
			fs.putFormerPolicy(&s.layers[i-1], s.layers[i].policy.Policy)
		}
		fs.tree.DeleteRange(formerPolicyKeys(id))
	}
}

// renumberFormerPolicies does to the layers' policies what Refound does to the one in force.
func (fs *FS) renumberFormerPolicies(called func(FrontEnd) FrontEnd) {
	if s := fs.super.snapshots; s == nil || !slices.ContainsFunc(s.layers, func(l layer) bool { return l.policy != nil }) {
		return
	}
	s := fs.changeSnapshots()
	for i := range s.layers {
		if l := &s.layers[i]; l.policy != nil {
			fs.putFormerPolicy(l, l.policy.renumbered(called))
		}
	}
}
