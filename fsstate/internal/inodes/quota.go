package inodes

import (
	"cmp"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// A quota limits how many bytes and files a user may own, whoever writes them. Directories and
// everything else with an inode count as files.
//
// While there is no quota, nothing is counted. The first one begins a count of the files that
// exist. That must not stop the group, so each Upkeep counts some more inodes, in order of their
// numbers. Those that have been counted are kept up to date (recount), and quotas apply once all
// have been.

const (
	// CountedAtOnce is how many inodes each change counts before LevelReach.
	CountedAtOnce = 100
	// CountedByCommand is how many a command about quotas counts at most.
	CountedByCommand = 5000

	// SillyMax bounds a name that clients give to an open file, in bytes. Longer ones count for a
	// quota.
	SillyMax = 64
)

// quotas is the part of the State about quotas. It has a pair of its own.
type quotas struct {
	version uint64 // the number of commands so far
	on      bool
	counted uint64 // the owners' pairs have all inodes up to this number; InoMax: all there are, and new ones
	bytes   uint64 // for EveryUser; 0: no limit
	files   uint64
}

func (q *quotas) counting() bool { return q.on && q.counted < layout.InoMax }

// links returns what an inode adds to its owner's links.
func (s *State) links(n *Inode) uint64 {
	if s.FeatureLevel < fsop.LevelRestore || n.Type == fsop.TypeDirectory {
		return 0
	}
	return uint64(n.Nlink) - 1
}

func (v View) owner(uid uint32) layout.Ownership { return v.ownership(layout.OwnerKey(uid)) }

func (v View) ownership(k tree.Key) layout.Ownership {
	b, _ := v.Get(k)
	o, _ := layout.ParseOwner(b)
	return o
}

func (t *Table) putOwnership(k tree.Key, o layout.Ownership) {
	if o == (layout.Ownership{}) {
		t.tree.Delete(k)
		return
	}
	t.putNumbers(k, o.Fields()...)
}

func (t *Table) putQuotas(q quotas) {
	t.State.quotas = q
	on := uint64(0)
	if q.on {
		on = 1
	}
	t.putNumbers(layout.QuotasKey, &q.version, &on, &q.counted, &q.bytes, &q.files)
}

func (v View) loadQuotas() (q quotas) {
	var on uint64
	layout.GetNumbers(v.Reader, layout.QuotasKey, &q.version, &on, &q.counted, &q.bytes, &q.files)
	q.on = on == 1
	return q
}

// recount updates the owners and the directories of an inode that is about to get a new record; nil: it
// goes.
func (t *Table) recount(ino uint64, after *Inode) {
	if !t.State.quotas.on && !t.State.exportQuotas.on && !t.State.Accounts.On {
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
	if t.State.Accounts.On {
		t.recountAccounts(before, after)
	}
	if q := &t.State.quotas; !q.on || ino > q.counted {
		return
	}
	if before != nil {
		o := t.View().owner(before.UID)
		o.Bytes, o.Files, o.Links = o.Bytes-before.Used, o.Files-1, o.Links-t.State.links(before)
		t.putOwnership(layout.OwnerKey(before.UID), o)
	}
	if after != nil {
		t.own(layout.OwnerKey(after.UID), after)
	}
}

// own counts an inode to a user or an export.
func (t *Table) own(k tree.Key, n *Inode) {
	t.putOwnership(k, t.State.plus(t.View().ownership(k), k, n))
}

// plus returns the ownership at a key with one more inode.
func (s *State) plus(o layout.Ownership, k tree.Key, n *Inode) layout.Ownership {
	o.Bytes, o.Files = o.Bytes+n.Used, o.Files+1
	if k.Hi == layout.QuotaTag {
		o.Links += s.links(n)
	}
	return o
}

// Tally adds a live inode to the ownerships that must have counted it by now, by their keys.
func (v View) Tally(owners map[tree.Key]layout.Ownership, n *Inode) {
	add := func(k tree.Key) { owners[k] = v.State.plus(owners[k], k, n) }
	if q := v.State.quotas; q.on && n.Ino <= q.counted {
		add(layout.OwnerKey(n.UID))
	}
	if dir, ok := v.Number(layout.LabelKey(n.Ino)); ok && !v.State.Accounts.On {
		add(layout.ExportKey(dir))
	}
}

// RestartCounts counts all files anew, because LevelRestore have come into force.
func (t *Table) RestartCounts() {
	if q := t.State.quotas; q.on {
		users := t.View().quotaList()
		t.tree.DeleteRange(layout.OwnerKey(0), layout.QuotasKey)
		t.limitUsers(quotas{version: q.version}, users)
	}
	if t.State.exportQuotas.on {
		t.restartExportQuotas(t.View().ExportUse())
	}
	t.countFiles(CountedByCommand)
}

// countFiles counts some more of the inodes that existed before the first quota, if that is not
// done.
func (t *Table) countFiles(most int) {
	if q := t.State.quotas; q.counting() {
		q.counted = t.eachInode(q.counted, most, func(n *Inode) { t.own(layout.OwnerKey(n.UID), n) })
		t.putQuotas(q)
	}
	if t.State.exportQuotas.counting() {
		t.countExports(most)
	}
	if t.State.Accounts.Counting() {
		t.countAccounts(most)
	}
}

// eachInode calls visit for at most so many inodes after a number. It returns how far it has come:
// InoMax if there are no more.
func (t *Table) eachInode(ino uint64, most int, visit func(*Inode)) uint64 {
	return t.eachInodeWithin(new(Reach), ino, most, visit)
}

// eachInodeWithin is eachInode for a visit that counts further places.
func (t *Table) eachInodeWithin(places *Reach, ino uint64, most int, visit func(*Inode)) uint64 {
	for ; most > 0 && !places.Spent(t.View()); most-- {
		t.View().ReadAhead(ino+1, 0, false, func() []uint64 { return numbersFrom(ino + 1) })
		next := t.View().FirstKeys(layout.InodeKey(ino+1), tree.Key{Hi: fsop.InoLast, Lo: ^uint64(0)}, 1)
		if next == nil {
			return layout.InoMax
		}
		var n Inode
		if ino = next[0].Hi; t.View().Inode(ino, &n) {
			visit(&n)
		}
		places.Visit(t.View(), ino)
	}
	return ino
}

// QuotaOf returns how much a user owns, and the limits that apply to a caller. The superuser may
// exceed quotas.
func (v View) QuotaOf(c *fsop.Cred, uid uint32) layout.Ownership {
	if fsop.IsRoot(c) {
		return layout.Ownership{}
	}
	return v.userQuota(uid)
}

// userQuota is QuotaOf for every caller but the superuser.
func (v View) userQuota(uid uint32) layout.Ownership {
	q := v.State.quotas
	if !q.on || q.counting() {
		return layout.Ownership{}
	}
	o := v.owner(uid)
	if uid != 0 {
		o.BytesMax, o.FilesMax = cmp.Or(o.BytesMax, q.bytes), cmp.Or(o.FilesMax, q.files)
	}
	return o
}

// MayOwn checks whether a user may own so much more.
func (t *Table) MayOwn(c *fsop.Cred, uid uint32, bytes, files uint64) fsop.Status {
	if o := t.View().QuotaOf(c, uid); Exceeds(o.Bytes, bytes, o.BytesMax) || Exceeds(o.Files, files, o.FilesMax) {
		return fsop.EDQUOT
	}
	return fsop.OK
}

// Exceeds reports whether using more would go beyond a limit; 0 is none.
func Exceeds(used, more, most uint64) bool {
	return more > 0 && most > 0 && (used > most || more > most-used)
}
