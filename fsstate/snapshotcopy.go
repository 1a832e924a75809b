package fsstate

import (
	"errors"
	"slices"

	"bfsd/internal/tree"
)

// CopySnapshot gives a new FS the files of one of the users' snapshots as its live ones. It also gets today's limits, export policy, quotas and
// schedule, but no snapshots. keep is told each pair of the files first: with CachePages it must store them.
//
// If an exported directory was elsewhere in the snapshot, or missing, today's policy could open what was closed. Then the new FS has a policy
// that admits nobody, and closed is true.
func (s *Snapshot) CopySnapshot(name string, into *FS, keep func(key, value []byte) error) (closed bool, err error) {
	l := s.super.snapshots.called(name)
	if l == nil {
		return false, errors.New("there is no such snapshot")
	}
	var key [tree.KeyLen]byte
	put := func(k tree.Key, value []byte) bool {
		if err = keep(k.Append(key[:0]), value); err == nil {
			into.tree.PutStored(k, value)
		}
		return err == nil
	}
	into.tree = into.tree.Successor()
	into.super, into.stored = s.super.alone(), super{}
	into.super.bytes, into.super.inodes = 0, 0
	for v, ino := s.view().of(l), uint64(0); err == nil; {
		if ino = v.nextInode(ino); ino >= l.NextIno {
			break
		}
		var n inode
		if !v.inode(ino, &n) {
			continue
		}
		into.super.bytes, into.super.inodes = into.super.bytes+n.used, into.super.inodes+1
		if put(inodeKey(ino), n.encode(new([inodeExtraLen]byte))) {
			lo, hi := pageRange(ino, 0, pagesOf(n.size))
			v.Scan(lo, hi, put)
		}
		if lo, hi := entryRange(ino, 0); err == nil {
			v.Scan(lo, hi, put)
		}
	}
	if err != nil {
		return false, err
	}
	into.limit(max(into.super.bytes, into.super.bytesMax), max(into.super.inodes, into.super.inodesMax))
	into.putSnapshotsHead(&snapshots{snapshotsHead: snapshotsHead{Schedule: s.super.snapshots.Schedule}})
	if name := s.super.snapshots.directory; name != "" {
		into.tree.Put(directoryKey, []byte(name))
	}
	into.super.snapshots, _, _ = into.loadSnapshots()
	rights := s.view().rights()
	if closed = slices.ContainsFunc(s.Exports(), func(e Export) bool { dir, _ := into.view().directoryAt(e.Path); return dir != e.Dir }); closed {
		rights.policy = &policy{Policy: Policy{Version: rights.policy.Version, Exports: []Export{{Path: "/", Dir: rootIno, FrontEnds: []FrontEnd{NoFrontEnd}}}}}
	}
	return closed, into.adopt(rights, func(id FrontEnd) FrontEnd { return id })
}

// nextInode returns the lowest number above ino that has a live pair or a version, inoMax if there is none.
func (v view) nextInode(ino uint64) uint64 {
	next := uint64(inoMax)
	for _, tag := range [...]uint64{0, versionTag} {
		v.Keys(tree.Key{Hi: tag + ino + 1}, tree.Key{Hi: tag | inoLast, Lo: ^uint64(0)}, func(k tree.Key) bool {
			next = min(next, k.Hi-tag)
			return false
		})
	}
	return next
}
