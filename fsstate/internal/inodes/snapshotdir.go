package inodes

import (
	"cmp"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// SnapshotDirBits is the tag of a directory .snapshot in wide numbers (numbers.go).
const SnapshotDirBits = 1 << 62

// DirName returns the name of the directories .snapshot.
func (s *snapshots) DirName() string {
	if s == nil {
		return fsop.SnapshotDir
	}
	return cmp.Or(s.Directory, fsop.SnapshotDir)
}

// SnapshotDirSalt is what its handle adds to the generation, so that clients' handles go stale with
// a name.
func (v View) SnapshotDirSalt() uint64 {
	if name := v.State.Snapshots.DirName(); name != fsop.SnapshotDir {
		return layout.EntrySlot(&v.State.Seed, name)
	}
	return 0
}

// HasSnapshotDirs reports whether these directories exist. From LevelRestore on they always do: a
// client remembers that a name was missing until its directory changes.
func (v View) HasSnapshotDirs() bool {
	s := v.State.Snapshots
	return v.State.FeatureLevel >= fsop.LevelRestore || s != nil && (s.Schedule.Every > 0 || s.Newest() != nil)
}

// IsSnapshotDir reports whether a name that a directory does not have stands for its snapshots.
func (v View) IsSnapshotDir(name string) bool {
	return name == v.State.Snapshots.DirName() && v.Past == nil && v.HasSnapshotDirs()
}

// Reserves reports whether a user may not make an entry with a name in a directory. Only its owner
// may hide its snapshots: others could forge them for all who share the directory.
func (v View) Reserves(c *fsop.Cred, dir *Inode, name string) bool {
	return v.IsSnapshotDir(name) && (v.State.FeatureLevel < fsop.LevelRestore || !Owns(c, dir))
}

// SnapshotDir returns the directory .snapshot of a live one. Users may list and search it if they
// may do so with that one.
func (v View) SnapshotDir(dir *Inode) *Inode {
	s := cmp.Or(v.State.Snapshots, new(snapshots))
	n := &Inode{
		Ino: v.State.SnapshotDirNumber(dir.Ino), Gen: dir.Gen ^ v.SnapshotDirSalt(), Parent: dir.Ino, Type: fsop.TypeDirectory, Mode: dir.Mode & 0o555,
		UID: dir.UID, GID: dir.GID, Nlink: 2 + uint32(len(s.Layers)), Atime: s.Changed, Mtime: s.Changed, Ctime: max(s.Changed, dir.Ctime),
	}
	if n.Lists.Access = dir.Lists.Access; dir.listDecides() && !n.listDecides() {
		n.Mode |= MayWrite << 3 // which nobody can use here
	}
	if v.State.FeatureLevel >= fsop.LevelRestore { // a nanosecond for each snapshot that came or went, in case dir's ctime is from a wrong clock
		n.Ctime += fsop.Time(2*s.LastID) - fsop.Time(s.count(func(*Layer) bool { return true }))
	}
	return n
}
