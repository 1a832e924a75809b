package layout

import (
	"crypto/sha256"
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// Everything replicated is a pair of the tree:
//
//	Hi                  Lo                                       value
//	0                   0                                        the superblock
//	inode number        0                                        the inode (see inodes/inode.go)
//	inode number        1 + page number                          a page of a regular file: up to 4096 bytes
//	inode number        1                                        a symbolic link's target
//	inode number        1<<60 + page number                      an allocated extent (see inodes/allocated.go)
//	inode number        1<<61 | …                                extended attributes (see inodes/xattr.go)
//	inode number        1<<62 | hash of the name<<8 | collision  a directory entry: inode number, name
//	inode number        1<<62 | inode number of a directory      how many names a hard-linked file has in that directory
//	from 1<<48          …                                        what snapshots hold (see inodes/layer.go)
//	1<<63 | client      slot<<32 | part                          a part of the last reply to a client's slot
//	5<<61 | machine     0                                        the duplicate-request cache's record of a machine
//	6<<61 | machine     generation<<63 | xid<<31 | hash          the cached answer to a call of the machine
//	7<<61 | …           …                                        the audit log (see package auditlog)
//	1<<64 - 8           …                                        the queues of removed files (see inodes/removed.go)
//	1<<64 - 7           …                                        the quotas of exports and other directories (see package accounts)
//	1<<64 - 6           …                                        the list of snapshots, their schedule and upkeep (see inodes/snapshots.go)
//	1<<64 - 5           user                                     how much the user owns and may own (see inodes/quota.go)
//	1<<64 - 5           1<<32                                    what other users may own, and how far files are counted
//	1<<64 - 5           1<<32 + 1 to 3                           the truncated files that may grow back (see inodes/regrow.go)
//	1<<64 - 5           1<<32 + 4                                the names that open files have lost (see inodes/vacated.go)
//	1<<64 - 5           1<<32 + 5                                whether snapshots count for quotas (see accounts/quota.go)
//	1<<64 - 4           replica                                  how many bytes of files its disk has room for
//	1<<64 - 3           part                                     a part of the settings
//	1<<64 - 3           1<<8 + part                              a part of the ledger of epochs
//	1<<64 - 3           1<<32 + replica<<8 + part                a part of the configuration that a replica votes for
//	1<<64 - 2           member                                   the key that a command gave to a member of the cluster
//	1<<64 - 1           part                                     a part of the export policy
//	15<<60 | …          …                                        the lock table (see lock/record.go)
//
// Keys from 1<<63 on belong to the clients of one cluster, not to the files. A backup that seeds
// another cluster omits them, except the export policy, quotas, snapshots and the audit log (fsstate/load.go).
//
// So an inode is stored next to its first page and a directory's entries next to each other, and
// small files share leaves with their neighbors. A directory entry's Lo is also its cookie: it does
// not change while the entry exists, whatever else is added or removed.

// The parts of keys: see the table above.
const (
	InoMax   = 1<<63 - 1 // the highest Hi of files and snapshots
	RootIno  = 1
	PageMax  = (fsop.SizeMax + fsop.PageSize - 1) / fsop.PageSize // pages of the largest file
	SlotPage = 1                                                  // Lo of page 0

	SlotExtent = 1 << 60

	SlotXattr    = 1 << 61
	SlotXattrEnd = SlotXattr + 1<<20

	SlotEntry     = 1 << 62
	SlotEntryMax  = 1<<63 - 1
	CollisionBits = 8
	CollisionsMax = 1 << CollisionBits
	entryHashBits = 62 - CollisionBits
	SessionTag    = 4 << 61
	DupTag        = 5 << 61
	DupAnswerTag  = 6 << 61
	AuditLogTag   = 7 << 61
	HashMask      = 1<<61 - 1
	LockTag       = 15 << 60
	PolicyTag     = 1<<64 - 1
	MemberTag     = 1<<64 - 2
	SettingsTag   = 1<<64 - 3
	RoomTag       = 1<<64 - 4
	QuotaTag      = 1<<64 - 5
	SnapshotTag   = 1<<64 - 6
	AccountTag    = 1<<64 - 7
	RemovedTag    = 1<<64 - 8
)

// InodeKey is the key of an inode's record.
func InodeKey(ino uint64) tree.Key { return tree.Key{Hi: ino} }

// PageKey is the key of a file's page, up to PageMax.
func PageKey(ino, page uint64) tree.Key { return tree.Key{Hi: ino, Lo: SlotPage + page} }

// EntryKey is the key of a directory's entry at a slot, from SlotEntry to SlotEntryMax.
func EntryKey(ino, slot uint64) tree.Key { return tree.Key{Hi: ino, Lo: slot} }

// EntrySlot returns the first slot that an entry called name may have. The hash is salted, so
// clients cannot construct names that collide.
func EntrySlot(seed *fsop.Seed, name string) uint64 {
	var buf [len(seed) + fsop.NameMax]byte
	sum := sha256.Sum256(append(append(buf[:0], seed[:]...), name...))
	return SlotEntry | binary.BigEndian.Uint64(sum[:])>>(64-entryHashBits)<<CollisionBits
}

// Generation returns the generation of an inode number, which makes the handle impossible to guess.
// Inode numbers are never given to another file, so it need only be secret, not fresh.
func Generation(seed *fsop.Seed, ino uint64) uint64 {
	var buf [len(seed) + 8]byte
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(append(buf[:0], seed[:]...), ino))
	return binary.BigEndian.Uint64(sum[:])
}

// PagesOf returns the number of pages up to a size.
func PagesOf(size uint64) uint64 { return (size + fsop.PageSize - 1) / fsop.PageSize }

// EntryRange returns the range of keys of a directory's entries after cookie.
func EntryRange(dir, cookie uint64) (lo, hi tree.Key) {
	return EntryKey(dir, max(SlotEntry, cookie+1)), EntryKey(dir, SlotEntryMax)
}

// PageRange returns the keys of an inode's pages from one up to end. lo is above hi if there are
// none.
func PageRange(ino, from, end uint64) (lo, hi tree.Key) {
	return PageKey(ino, from), tree.Key{Hi: ino, Lo: SlotPage + end - 1}
}

// IsPage reports whether the Lo of an inode's key is that of a page. The Los between pages and
// entries are free for other kinds of pairs.
func IsPage(lo uint64) bool { return SlotPage <= lo && lo <= SlotPage+PageMax }

// IsExtent reports whether the Lo of an inode's key is that of an allocated extent.
func IsExtent(lo uint64) bool { return SlotExtent <= lo && lo <= SlotExtent+PageMax }

// XattrRange returns the range of keys of an inode's extended attributes.
func XattrRange(ino uint64) (lo, hi tree.Key) {
	return tree.Key{Hi: ino, Lo: SlotXattr}, tree.Key{Hi: ino, Lo: SlotXattrEnd - 1}
}

// IsXattr reports whether the Lo of an inode's key belongs to an extended attribute.
func IsXattr(lo uint64) bool { return SlotXattr <= lo && lo < SlotXattrEnd }
