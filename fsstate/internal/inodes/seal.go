package inodes

import (
	"maps"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Invariant: if a file has a name at or below a Seal's directory, then all its names are below the
// highest such directory. That directory held no file when it got its seal, and neither a link nor
// a rename crosses the border of a seal. Seals further down may be younger than its names, though.

// WithSeals returns a policy with seals whose Dirs are set. Their directories stay in place, as
// exported ones do.
func (p *Policy) WithSeals(seals []fsop.Seal, v View) *Policy {
	u := *p
	u.Seals, u.Ways = seals, maps.Clone(p.Ways)
	for _, s := range seals {
		v.addWay(u.Ways, s.Dir)
	}
	return &u
}

// Seals returns those in force. They must not be changed.
func (v View) Seals() []fsop.Seal {
	if v.State.Policy == nil {
		return nil
	}
	return v.State.Policy.Seals
}

// SealOf returns the seal that decides about an inode's first name; nil if there is none. As with an
// export, it reaches RegionDepthMax directories down.
func (v View) SealOf(n *Inode) *fsop.Seal {
	s, _ := v.sealAbove(n)
	return s
}

// sealAbove is SealOf. outside says that no seal is above the name, however far.
func (v View) sealAbove(n *Inode) (_ *fsop.Seal, outside bool) {
	seals := v.Seals()
	if len(seals) == 0 {
		return nil, true
	}
	at := Inode{Parent: n.Ino}
	if n.Type != fsop.TypeDirectory {
		at.Parent = v.FirstParent(n)
	}
	for range RegionDepthMax {
		dir := at.Parent
		if i := slices.IndexFunc(seals, func(s fsop.Seal) bool { return s.Dir == dir }); i >= 0 {
			return &seals[i], false
		}
		if dir == layout.RootIno || !v.Inode(dir, &at) {
			return nil, true
		}
	}
	return nil, false
}

// SealedBy returns the seal that holds a file at the time of the last change; nil if none does.
func (v View) SealedBy(n *Inode) *fsop.Seal {
	now := v.State.WallTime()
	holds := func(s fsop.Seal) bool { return s.Holds(n.Ctime, now) }
	if n.Type == fsop.TypeDirectory || n.Removed || !slices.ContainsFunc(v.Seals(), holds) { // files in use need no walk
		return nil
	}
	s, outside := v.sealAbove(n)
	if s.Holds(n.Ctime, now) {
		return s
	}
	if outside || n.Parent != 0 { // by the invariant, its other names are outside, too
		return nil
	}
	return v.sealOfAnyName(n, holds)
}

// sealOfAnyName returns a seal that decides about a name of a hard-linked file, and holds it. Otherwise
// an exception for a directory with junk would free each file that a client has linked there. If the
// search is too long, any seal that would hold the file counts; there must be one.
func (v View) sealOfAnyName(n *Inode, holds func(fsop.Seal) bool) (found *fsop.Seal) {
	seals := v.Seals()
	seen := make(map[uint64]bool)
	v.Scan(NamesKey(n.Ino, 0), tree.Key{Hi: n.Ino, Lo: layout.SlotEntryMax}, func(k tree.Key, _ []byte) bool {
		at := Inode{Parent: k.Lo &^ layout.SlotEntry}
		for !seen[at.Parent] && len(seen) < RegionSearchMax {
			dir := at.Parent
			seen[dir] = true
			if i := slices.IndexFunc(seals, func(s fsop.Seal) bool { return s.Dir == dir }); i >= 0 {
				if holds(seals[i]) {
					found = &seals[i]
				}
				break
			}
			if dir == layout.RootIno || !v.Inode(dir, &at) {
				break
			}
		}
		return found == nil && len(seen) < RegionSearchMax
	})
	if found == nil && len(seen) == RegionSearchMax {
		return &seals[slices.IndexFunc(seals, holds)]
	}
	return found
}

// GetSeals answers fsop.GetSeals.
func (v View) GetSeals() *fsop.GetSealsResult {
	r := &fsop.GetSealsResult{Version: v.Policy().Version, Seals: v.Seals()}
	for _, s := range r.Seals {
		quota, _ := v.quotaAt(s.Path)
		limited := len(quota) > 0 && quota[0].MaxBytes > 0
		if s.Protects() && !limited {
			r.Unlimited = append(r.Unlimited, s.Path)
		}
	}
	return r
}
