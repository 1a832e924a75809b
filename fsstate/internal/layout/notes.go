package layout

import (
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// Notes are facts for a Cache that are no pairs of the state. They lie among the keys of an inode, so
// they leave the Cache with it. Earlier releases keep them without looking at them.
const (
	slotRegion = 3 << 60
	slotAbsent = slotRegion | 1<<56
	slotClosed = slotRegion | 2<<56
)

// RegionKey is the key of the note with an inode's export root, or 0.
func RegionKey(ino uint64) tree.Key { return tree.Key{Hi: ino, Lo: slotRegion} }

// AbsentKey is the key of the note with a name that a directory lacks, unless the Cache has its entry.
func AbsentKey(seed *fsop.Seed, dir uint64, name string) tree.Key {
	return tree.Key{Hi: dir, Lo: slotAbsent | (EntrySlot(seed, name)&^SlotEntry)>>CollisionBits}
}

// ClosedKey is the key of the note that a directory's parent or child is in no export of the front end.
func ClosedKey(dir, other uint64) tree.Key { return tree.Key{Hi: dir, Lo: slotClosed | other} }

// AppendNote appends a fact with a value.
func AppendNote(b []byte, k tree.Key, value []byte) []byte {
	return append(binary.BigEndian.AppendUint16(k.Append(b), uint16(len(value))), value...)
}

// AppendRegion appends the note with an inode's export root.
func AppendRegion(b []byte, ino, region uint64) []byte {
	var value [binary.MaxVarintLen64]byte
	return AppendNote(b, RegionKey(ino), binary.AppendUvarint(value[:0], region))
}
