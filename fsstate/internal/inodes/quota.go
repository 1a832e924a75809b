package inodes

import (
	"cmp"
	"encoding/binary"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// A quota limits how many bytes and files a user may own, whoever writes them. Directories and
// everything else with an inode count as files.
//
// While there is no quota, nothing is counted. The first one begins a count of the files that
// exist. That must not stop the group, so each Upkeep counts some more inodes, in order of their
// numbers. Those that have been counted are kept up to date (recount), and quotas apply once all
// have been.

const (
	// CountedAtOnce is how many inodes each change counts before RulesReach.
	CountedAtOnce = 100
	// CountedByOrder is how many a command about quotas counts at most.
	CountedByOrder = 5000

	// SillyMax bounds a name that clients give to an open file, in bytes. Longer ones count for a
	// quota.
	SillyMax = 64
)

// quotas is the part of the State about quotas. It has a pair of its own.
type quotas struct {
	version uint64 // the number of orders so far
	on      bool
	counted uint64 // the owners' pairs have all inodes up to this number; InoMax: all there are, and new ones
	bytes   uint64 // for EveryUser; 0: no limit
	files   uint64
}

func (q *quotas) counting() bool { return q.on && q.counted < layout.InoMax }

// ownership is how much a user owns, and may own. 0 means as much as EveryUser.
type ownership struct {
	bytes, files, bytesMax, filesMax uint64

	links uint64 // the names of a user's files beyond the first of each; stored unless 0
}

// links returns what an inode adds to its owner's links.
func (s *State) links(n *Inode) uint64 {
	if s.Rules < fsop.RulesRestore || n.Type == fsop.TypeDirectory {
		return 0
	}
	return uint64(n.Nlink) - 1
}

const (
	quotasLen = 5 * 8
	ownerLen  = 4 * 8
)

var quotasKey = tree.Key{Hi: layout.QuotaTag, Lo: 1 << 32}

func ownerKey(uid uint32) tree.Key { return tree.Key{Hi: layout.QuotaTag, Lo: uint64(uid)} }

func parseOwner(b []byte) (o ownership, ok bool) {
	u := binary.BigEndian.Uint64
	if len(b) == ownerLen+8 {
		o.links = u(b[ownerLen:])
	} else if len(b) != ownerLen {
		return o, false
	}
	return ownership{u(b), u(b[8:]), u(b[16:]), u(b[24:]), o.links}, true
}

func (v View) owner(uid uint32) ownership { return v.ownership(ownerKey(uid)) }

func (v View) ownership(k tree.Key) ownership {
	b, _ := v.Get(k)
	o, _ := parseOwner(b)
	return o
}

func (t *Table) putOwnership(k tree.Key, o ownership) {
	if o == (ownership{}) {
		t.tree.Delete(k)
		return
	}
	var b [ownerLen + 8]byte
	for i, n := range [...]uint64{o.bytes, o.files, o.bytesMax, o.filesMax, o.links} {
		binary.BigEndian.PutUint64(b[8*i:], n)
	}
	t.tree.Put(k, b[:ownerLen+8*min(o.links, 1)])
}

func (t *Table) putQuotas(q quotas) {
	t.State.quotas = q
	var b [quotasLen]byte
	on := uint64(0)
	if q.on {
		on = 1
	}
	for i, n := range [...]uint64{q.version, on, q.counted, q.bytes, q.files} {
		binary.BigEndian.PutUint64(b[8*i:], n)
	}
	t.tree.Put(quotasKey, b[:])
}

func (v View) loadQuotas() (q quotas) {
	b, _ := v.Get(quotasKey)
	if len(b) != quotasLen {
		return q
	}
	u := binary.BigEndian.Uint64
	return quotas{u(b), u(b[8:]) == 1, u(b[16:]), u(b[24:]), u(b[32:])}
}

// recount updates the owners and the export of an inode that is about to get a new record; nil: it
// goes.
func (t *Table) recount(ino uint64, after *Inode) {
	if !t.State.quotas.on && !t.State.exportQuotas.on {
		return
	}
	before := new(Inode)
	if !t.View().Inode(ino, before) {
		before = nil
	} else if after != nil && before.UID == after.UID && before.Used == after.Used && t.State.links(before) == t.State.links(after) {
		return
	}
	if before == nil && after == nil { // a removed file, which counts for nobody
		return
	}
	t.recountExport(ino, before, after)
	if q := &t.State.quotas; !q.on || ino > q.counted {
		return
	}
	if before != nil {
		o := t.View().owner(before.UID)
		o.bytes, o.files, o.links = o.bytes-before.Used, o.files-1, o.links-t.State.links(before)
		t.putOwnership(ownerKey(before.UID), o)
	}
	if after != nil {
		t.own(ownerKey(after.UID), after)
	}
}

// own counts an inode to a user or an export.
func (t *Table) own(k tree.Key, n *Inode) {
	o := t.View().ownership(k)
	o.bytes, o.files = o.bytes+n.Used, o.files+1
	if k.Hi == layout.QuotaTag {
		o.links += t.State.links(n)
	}
	t.putOwnership(k, o)
}

// RestartCounts counts all files anew, because RulesRestore have come into force.
func (t *Table) RestartCounts() {
	if q := t.State.quotas; q.on {
		users := t.View().quotaList()
		t.tree.DeleteRange(ownerKey(0), quotasKey)
		t.limitUsers(quotas{version: q.version}, users)
	}
	if t.State.exportQuotas.on {
		t.restartExportQuotas(t.View().ExportUse())
	}
	t.countFiles(CountedByOrder)
}

// countFiles counts some more of the inodes that existed before the first quota, if that is not
// done.
func (t *Table) countFiles(most int) {
	if q := t.State.quotas; q.counting() {
		q.counted = t.eachInode(q.counted, most, func(n *Inode) { t.own(ownerKey(n.UID), n) })
		t.putQuotas(q)
	}
	if t.State.exportQuotas.counting() {
		t.countExports(most)
	}
}

// eachInode calls visit for at most so many inodes after a number. It returns how far it has come:
// InoMax if there are no more.
func (t *Table) eachInode(ino uint64, most int, visit func(*Inode)) uint64 {
	for places := new(reach); most > 0 && !places.spent(t.View()); most-- {
		t.View().ReadAhead(ino+1, noLayer, false, func() []uint64 { return numbersFrom(ino + 1) })
		next := t.View().FirstKeys(layout.InodeKey(ino+1), tree.Key{Hi: fsop.InoLast, Lo: ^uint64(0)}, 1)
		if next == nil {
			return layout.InoMax
		}
		var n Inode
		if ino = next[0].Hi; t.View().Inode(ino, &n) {
			visit(&n)
		}
		places.visit(t.View(), ino)
	}
	return ino
}

// quotaOf returns how much a user owns, and the limits that apply to a caller. The superuser may
// exceed quotas.
func (v View) quotaOf(c *fsop.Cred, uid uint32) ownership {
	q := v.State.quotas
	if !q.on || q.counting() || fsop.IsRoot(c) {
		return ownership{}
	}
	o := v.owner(uid)
	if uid != 0 {
		o.bytesMax, o.filesMax = cmp.Or(o.bytesMax, q.bytes), cmp.Or(o.filesMax, q.files)
	}
	return o
}

// MayOwn checks whether a user may own so much more.
func (t *Table) MayOwn(c *fsop.Cred, uid uint32, bytes, files uint64) fsop.Status {
	if o := t.View().quotaOf(c, uid); exceeds(o.bytes, bytes, o.bytesMax) || exceeds(o.files, files, o.filesMax) {
		return fsop.EDQUOT
	}
	return fsop.OK
}

// MayMake checks whether a new inode may have its owner and export, and its name a place in a
// directory.
func (t *Table) MayMake(c *fsop.Cred, dir, n *Inode, name, bytes uint64) fsop.Status {
	if s := t.MayGrow(dir.Ino, name+bytes, 1); s != fsop.OK {
		return s
	}
	if n.UID == dir.UID {
		return t.MayOwn(c, n.UID, name+bytes, 1)
	}
	if s := t.MayOwn(c, dir.UID, name, 0); s != fsop.OK {
		return s
	}
	return cmp.Or(t.MayOwn(c, n.UID, bytes, 1), t.MayName(c, dir, n, 1))
}

// NameChargeMax is the charge for an entry with the longest name.
const NameChargeMax = 32 + fsop.NameMax

// MayName checks whether an inode may get a name in a directory, while its owner gets so many more
// names. A name counts for the owner of its directory, who may have no quota, as in /tmp. So all
// names of the inode's owner, were they the longest, must fit that user's quota.
func (t *Table) MayName(c *fsop.Cred, dir, n *Inode, more uint64) fsop.Status {
	if t.State.Rules < fsop.RulesRestore || dir.UID == n.UID {
		return fsop.OK
	}
	if o := t.View().quotaOf(c, n.UID); exceeds(0, (o.files+o.links+more)*NameChargeMax, o.bytesMax) {
		return fsop.EDQUOT
	}
	return fsop.OK
}

func exceeds(used, more, most uint64) bool {
	return more > 0 && most > 0 && (used > most || more > most-used)
}
