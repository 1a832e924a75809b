package fsstate

import (
	"crypto/sha256"
	"encoding/binary"

	"bfsd/internal/tree"
)

// Everything replicated is a pair of the tree:
//
//	Hi                  Lo                                       value
//	0                   0                                        the superblock
//	inode number        0                                        the inode (see inode.go)
//	inode number        1 + page number                          a page of a regular file: up to 4096 bytes
//	inode number        1                                        a symbolic link's target
//	inode number        1<<62 | hash of the name<<8 | collision  a directory entry: inode number, name
//	inode number        1<<62 | inode number of a directory      how many names a hard-linked file has in that directory
//	from 1<<48          …                                        what snapshots hold (see layer.go)
//	1<<63 | client      slot<<32 | part                          a part of the last reply to a client's slot
//	5<<61 | machine     0                                        the duplicate-request cache's record of a machine
//	6<<61 | machine     generation<<63 | xid<<31 | hash          the cached answer to a call of the machine
//	1<<64 - 7           …                                        the quotas of exports (see exportquota.go)
//	1<<64 - 6           …                                        the list of snapshots, their schedule and upkeep (see snapshots.go)
//	1<<64 - 5           user                                     how much the user owns and may own (see quota.go)
//	1<<64 - 5           1<<32                                    what other users may own, and how far files are counted
//	1<<64 - 4           replica                                  how many bytes of files its disk has room for
//	1<<64 - 3           part                                     a part of the settings
//	1<<64 - 3           1<<32 + replica<<8 + part                a part of the configuration that a replica votes for
//	1<<64 - 2           member                                   the key that an order gave to a member of the cluster
//	1<<64 - 1           part                                     a part of the export policy
//	15<<60 | …          …                                        the lock table (see lockrecord.go)
//
// Keys from 1<<63 on belong to the clients of one cluster, not to the files. A backup that seeds another cluster omits them,
// except the export policy, quotas and snapshots (backup.go).
//
// So an inode is stored next to its first page and a directory's entries next to each other, and small files share leaves with
// their neighbors. A directory entry's Lo is also its cookie: it does not change while the entry exists, whatever else is added
// or removed.

const (
	pageSize = tree.ValueMax

	inoLast  = 1<<layerShift - 1 // the highest inode number
	inoMax   = 1<<63 - 1         // the highest Hi of files and snapshots
	rootIno  = 1
	pageMax  = (sizeMax + pageSize - 1) / pageSize // pages of the largest file
	sizeMax  = 1<<63 - 1                           // bytes: the largest off_t
	slotPage = 1                                   // Lo of page 0

	slotEntry      = 1 << 62
	slotEntryMax   = 1<<63 - 1
	collisionBits  = 8
	collisionsMax  = 1 << collisionBits
	entryHashBits  = 62 - collisionBits
	sessionTag     = 4 << 61
	dupTag         = 5 << 61
	dupAnswerTag   = 6 << 61
	hashMask       = 1<<61 - 1
	policyTag      = 1<<64 - 1
	memberTag      = 1<<64 - 2
	settingsTag    = 1<<64 - 3
	roomTag        = 1<<64 - 4
	quotaTag       = 1<<64 - 5
	snapshotTag    = 1<<64 - 6
	accountTag     = 1<<64 - 7
	versionTag     = 1 << 62
	settingsVotes  = 1 << 32
	sessionPartMax = 1<<32 - 1
)

func inodeKey(ino uint64) tree.Key { return tree.Key{Hi: ino} }

func pageKey(ino, page uint64) tree.Key { return tree.Key{Hi: ino, Lo: slotPage + page} }

func entryKey(ino, slot uint64) tree.Key { return tree.Key{Hi: ino, Lo: slot} }

func sessionKey(client, slot, part uint32) tree.Key {
	return tree.Key{Hi: sessionTag | uint64(client), Lo: uint64(slot)<<32 | uint64(part)}
}

// entrySlot returns the first slot that an entry called name may have. The hash is salted, so clients cannot construct names that
// collide.
func entrySlot(seed *Seed, name string) uint64 {
	var buf [len(seed) + NameMax]byte
	sum := sha256.Sum256(append(append(buf[:0], seed[:]...), name...))
	return slotEntry | binary.BigEndian.Uint64(sum[:])>>(64-entryHashBits)<<collisionBits
}

// newGeneration returns the generation of a new inode's number. It is derived from the names (Conn) of all connections by which
// files were created. Front ends keep these secret, so no client can compute it.
func (fs *FS) newGeneration(ino uint64) uint64 {
	s := &fs.super
	if fs.arrival != nil {
		s.secret = sha256.Sum256(append(s.secret[:len(s.secret):len(s.secret)], fs.arrival.Conn[:]...))
	}
	if s.secret == (Seed{}) {
		return generation(&s.seed, ino)
	}
	return generation(&s.secret, ino)
}

// generation returns the generation of an inode number, which makes the handle impossible to guess. Inode numbers are never
// given to another file, so it need only be secret, not fresh.
func generation(seed *Seed, ino uint64) uint64 {
	var buf [len(seed) + 8]byte
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(append(buf[:0], seed[:]...), ino))
	return binary.BigEndian.Uint64(sum[:])
}
