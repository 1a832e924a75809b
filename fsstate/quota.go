package fsstate

import (
	"cmp"
	"encoding/binary"

	"bfsd/internal/tree"
)

// A quota limits how many bytes and files a user may own, whoever writes them. Directories and everything else with an inode count as files.
//
// While there is no quota, nothing is counted. The first one begins a count of the files that exist. That must not stop the group, so each
// change counts some more inodes, in order of their numbers. Those that have been counted are kept up to date (recount), and quotas apply
// once all have been.

// rulesQuotas is the version from which there are quotas.
const rulesQuotas Rules = 3

// KnowQuotas says whether states under these rules know quotas.
func (r Rules) KnowQuotas() bool { return r >= rulesQuotas }

const (
	// EveryUser stands for the users without a quota of their own, except the superuser.
	EveryUser = noID
	// Unlimited is the quota of a user who may own as much as there is room for.
	Unlimited = ^uint64(0)

	quotaUsersMax  = 1000 // in one order, and in one answer
	quotaOrderMax  = 32 * quotaUsersMax
	countedAtOnce  = 100  // inodes, by each change
	countedByOrder = 5000 // and by an order about quotas

	sillyMax = 64 // bytes of a name that clients give to an open file (roomToRename); longer ones count for a quota
)

// quotas is the part of the superblock about quotas. It has a pair of its own.
type quotas struct {
	version uint64 // the number of orders so far
	on      bool
	counted uint64 // the owners' pairs have all inodes up to this number; inoMax: all there are, and new ones
	bytes   uint64 // for EveryUser; 0: no limit
	files   uint64
}

func (q *quotas) counting() bool { return q.on && q.counted < inoMax }

// ownership is how much a user owns, and may own. 0 means as much as EveryUser.
type ownership struct {
	bytes, files, bytesMax, filesMax uint64

	links uint64 // the names of a user's files beyond the first of each; stored unless 0
}

// links returns what an inode adds to its owner's links.
func (s *super) links(n *inode) uint64 {
	if s.rules < rulesRestore || n.typ == TypeDirectory {
		return 0
	}
	return uint64(n.nlink) - 1
}

const (
	quotasLen = 5 * 8
	ownerLen  = 4 * 8
)

var quotasKey = tree.Key{Hi: quotaTag, Lo: 1 << 32}

func ownerKey(uid uint32) tree.Key { return tree.Key{Hi: quotaTag, Lo: uint64(uid)} }

func parseOwner(b []byte) (o ownership, ok bool) {
	u := binary.BigEndian.Uint64
	if len(b) == ownerLen+8 {
		o.links = u(b[ownerLen:])
	} else if len(b) != ownerLen {
		return o, false
	}
	return ownership{u(b), u(b[8:]), u(b[16:]), u(b[24:]), o.links}, true
}

func (v view) owner(uid uint32) ownership { return v.ownership(ownerKey(uid)) }

func (v view) ownership(k tree.Key) ownership {
	b, _ := v.Get(k)
	o, _ := parseOwner(b)
	return o
}

func (fs *FS) putOwnership(k tree.Key, o ownership) {
	if o == (ownership{}) {
		fs.tree.Delete(k)
		return
	}
	var b [ownerLen + 8]byte
	for i, n := range [...]uint64{o.bytes, o.files, o.bytesMax, o.filesMax, o.links} {
		binary.BigEndian.PutUint64(b[8*i:], n)
	}
	fs.tree.Put(k, b[:ownerLen+8*min(o.links, 1)])
}

func (fs *FS) putQuotas(q quotas) {
	fs.super.quotas = q
	var b [quotasLen]byte
	on := uint64(0)
	if q.on {
		on = 1
	}
	for i, n := range [...]uint64{q.version, on, q.counted, q.bytes, q.files} {
		binary.BigEndian.PutUint64(b[8*i:], n)
	}
	fs.tree.Put(quotasKey, b[:])
}

func (fs *FS) loadQuotas() (q quotas) {
	b, _ := fs.tree.Get(quotasKey)
	if len(b) != quotasLen {
		return q
	}
	u := binary.BigEndian.Uint64
	return quotas{u(b), u(b[8:]) == 1, u(b[16:]), u(b[24:]), u(b[32:])}
}

// recount updates the owners and the export of an inode that is about to get a new record; nil: it goes.
func (fs *FS) recount(ino uint64, after *inode) {
	if !fs.super.quotas.on && !fs.super.exportQuotas.on {
		return
	}
	before := new(inode)
	if !fs.view().inode(ino, before) {
		before = nil
	} else if after != nil && before.uid == after.uid && before.used == after.used && fs.super.links(before) == fs.super.links(after) {
		return
	}
	fs.recountExport(ino, before, after)
	if q := &fs.super.quotas; !q.on || ino > q.counted {
		return
	}
	if before != nil {
		o := fs.view().owner(before.uid)
		o.bytes, o.files, o.links = o.bytes-before.used, o.files-1, o.links-fs.super.links(before)
		fs.putOwnership(ownerKey(before.uid), o)
	}
	if after != nil {
		fs.own(ownerKey(after.uid), after)
	}
}

// own counts an inode to a user or an export.
func (fs *FS) own(k tree.Key, n *inode) {
	o := fs.view().ownership(k)
	o.bytes, o.files = o.bytes+n.used, o.files+1
	if k.Hi == quotaTag {
		o.links += fs.super.links(n)
	}
	fs.putOwnership(k, o)
}

// restartCounts counts all files anew, because rulesRestore have come into force.
func (fs *FS) restartCounts() {
	if q := fs.super.quotas; q.on {
		users := fs.view().quotaList()
		fs.tree.DeleteRange(ownerKey(0), quotasKey)
		fs.limitUsers(quotas{version: q.version}, users)
	}
	if fs.super.exportQuotas.on {
		fs.restartExportQuotas(fs.view().exportUse())
	}
	fs.countFiles(countedByOrder)
}

// countFiles counts some more of the inodes that existed before the first quota, if that is not done.
func (fs *FS) countFiles(most int) {
	if q := fs.super.quotas; q.counting() {
		q.counted = fs.eachInode(q.counted, most, func(n *inode) { fs.own(ownerKey(n.uid), n) })
		fs.putQuotas(q)
	}
	if fs.super.exportQuotas.counting() {
		fs.countExports(most)
	}
}

// eachInode calls visit for at most so many inodes after a number. It returns how far it has come: inoMax if there are no more.
func (fs *FS) eachInode(ino uint64, most int, visit func(*inode)) uint64 {
	for range most {
		next := fs.view().firstKeys(inodeKey(ino+1), tree.Key{Hi: inoLast, Lo: ^uint64(0)}, 1)
		if next == nil {
			return inoMax
		}
		var n inode
		if ino = next[0].Hi; fs.view().inode(ino, &n) {
			visit(&n)
		}
	}
	return ino
}

// quotaOf returns how much a user owns, and the limits that apply to a caller. The superuser may exceed quotas.
func (fs *FS) quotaOf(c *Cred, uid uint32) ownership {
	q := fs.super.quotas
	if !q.on || q.counting() || c.root() {
		return ownership{}
	}
	o := fs.view().owner(uid)
	if uid != 0 {
		o.bytesMax, o.filesMax = cmp.Or(o.bytesMax, q.bytes), cmp.Or(o.filesMax, q.files)
	}
	return o
}

// mayOwn checks whether a user may own so much more.
func (fs *FS) mayOwn(c *Cred, uid uint32, bytes, files uint64) Status {
	if o := fs.quotaOf(c, uid); exceeds(o.bytes, bytes, o.bytesMax) || exceeds(o.files, files, o.filesMax) {
		return EDQUOT
	}
	return OK
}

// mayMake checks whether a new inode may have its owner and export, and its name a place in a directory.
func (fs *FS) mayMake(c *Cred, dir, n *inode, name, bytes uint64) Status {
	if s := fs.mayGrow(dir.ino, name+bytes, 1); s != OK {
		return s
	}
	if n.uid == dir.uid {
		return fs.mayOwn(c, n.uid, name+bytes, 1)
	}
	if s := fs.mayOwn(c, dir.uid, name, 0); s != OK {
		return s
	}
	return cmp.Or(fs.mayOwn(c, n.uid, bytes, 1), fs.mayName(c, dir, n, 1))
}

// nameChargeMax is the charge for an entry with the longest name.
const nameChargeMax = 32 + NameMax

// mayName checks whether an inode may get a name in a directory, while its owner gets so many more names. A name counts for the owner of its
// directory, who may have no quota, as in /tmp. So all names of the inode's owner, were they the longest, must fit that user's quota.
func (fs *FS) mayName(c *Cred, dir, n *inode, more uint64) Status {
	if fs.super.rules < rulesRestore || dir.uid == n.uid {
		return OK
	}
	if o := fs.quotaOf(c, n.uid); exceeds(0, (o.files+o.links+more)*nameChargeMax, o.bytesMax) {
		return EDQUOT
	}
	return OK
}

func exceeds(used, more, most uint64) bool {
	return more > 0 && most > 0 && (used > most || more > most-used)
}
