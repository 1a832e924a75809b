package inodes

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// Caches of snapshots watch the live inodes that guard an object (today.go), but only for what decides
// a verdict. So a write to the live file, or a new name beside it, recalls nothing.

// mayGuard reports whether a cache may depend on a live inode: it is a directory, or a snapshot may have it.
func (s *State) mayGuard(n *Inode) bool {
	l := s.Snapshots.Newest()
	return l != nil && s.FeatureLevel >= fsop.LevelToday && (n.Type == fsop.TypeDirectory || n.Ino < l.NextIno)
}

// noteGuard precedes the storing of an inode.
func (t *Table) noteGuard(n *Inode) {
	var old Inode
	if !t.State.mayGuard(n) || !t.View().Inode(n.Ino, &old) {
		return
	}
	if !old.SameRights(n) || old.Parent != n.Parent || old.Gen != n.Gen {
		t.effects.Derive(layout.GuardObject(n.Ino))
	}
}

// noteGuardGone is for an inode that loses its last name.
func (t *Table) noteGuardGone(n *Inode) {
	if t.State.mayGuard(n) {
		t.effects.Derive(layout.GuardObject(n.Ino))
	}
}
