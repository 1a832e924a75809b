package inodes

import (
	"encoding/binary"
	"slices"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// A quota of an export limits the bytes and files that belong to its directory, whoever owns them,
// and df shows it as the size. Each inode has a pair that names the exported directory that it
// counts for, and a new one inherits that from its directory. So a change walks no path.
//
// As with the quotas of users, nothing is counted until there is one, and then in steps. The count
// begins again when other directories are exported.

// exportQuotas is the part of the State about these quotas. It has a pair of its own while there
// are any.
type exportQuotas struct {
	on      bool
	counted uint64 // as in quotas
}

func (q *exportQuotas) counting() bool { return q.on && q.counted < layout.InoMax }

var exportQuotasKey = tree.Key{Hi: layout.AccountTag}

// accountKey is the key of the exported directory that an inode counts for.
func accountKey(ino uint64) tree.Key { return tree.Key{Hi: layout.AccountTag, Lo: ino} }

// exportKey is the key of an exported directory's ownership.
func exportKey(dir uint64) tree.Key { return tree.Key{Hi: layout.AccountTag, Lo: 1<<63 | dir} }

func (v View) number(k tree.Key) (n uint64, ok bool) {
	if b, _ := v.Get(k); len(b) == 8 {
		return binary.BigEndian.Uint64(b), true
	}
	return 0, false
}

func (t *Table) putNumber(k tree.Key, n uint64) {
	var b [8]byte
	t.tree.Put(k, binary.BigEndian.AppendUint64(b[:0], n))
}

// addNumber adds to a number modulo 2^64. A number that is 0 has no pair.
func (t *Table) addNumber(k tree.Key, more uint64) {
	if n, _ := t.View().number(k); n+more != 0 {
		t.putNumber(k, n+more)
	} else {
		t.tree.Delete(k)
	}
}

func (v View) loadExportQuotas() (q exportQuotas) {
	q.counted, q.on = v.number(exportQuotasKey)
	return q
}

// recountExport is recount for exports. before or after is nil if the inode comes or goes.
func (t *Table) recountExport(ino uint64, before, after *Inode) {
	if q := &t.State.exportQuotas; !q.on || ino > q.counted {
		return
	}
	if before == nil {
		dir, _ := t.View().number(accountKey(after.Parent))
		t.account(after, dir)
		return
	}
	dir, ok := t.View().number(accountKey(ino))
	if !ok {
		return
	}
	o := t.View().ownership(exportKey(dir))
	if o.bytes -= before.Used; after != nil {
		o.bytes += after.Used
	} else {
		o.files--
		t.tree.Delete(accountKey(ino))
	}
	t.putOwnership(exportKey(dir), o)
}

// account counts an inode for an exported directory; 0: for none.
func (t *Table) account(n *Inode, dir uint64) {
	if dir != 0 {
		t.putNumber(accountKey(n.Ino), dir)
		t.own(exportKey(dir), n)
	}
}

// reaccount counts a stored file for the export that it belongs to, after its names have changed.
func (t *Table) reaccount(n *Inode) {
	if q := &t.State.exportQuotas; !q.on || n.Ino > q.counted || t.State.Rules < fsop.RulesRestore {
		return
	}
	was, _ := t.View().number(accountKey(n.Ino))
	if dir := t.View().countsLikeItsDirectories(n); dir != was {
		t.recountExport(n.Ino, n, nil)
		t.account(n, dir)
	}
}

// countsLikeItsDirectories is countsFor of a file without a walk, once its directories have been
// counted.
func (v View) countsLikeItsDirectories(n *Inode) (region uint64) {
	p, names := v.State.Policy, []tree.Key{NamesKey(n.Ino, n.Parent)}
	if n.Parent == 0 {
		names = v.FirstKeys(NamesKey(n.Ino, 0), NamesKey(n.Ino, fsop.InoLast), namesCounted)
	}
	for _, k := range names {
		dir := k.Lo &^ layout.SlotEntry
		if p == nil || dir > v.State.exportQuotas.counted {
			return v.Remembering().countsFor(n)
		}
		if r, _ := v.number(accountKey(dir)); p.Regions[r] != nil && (region == 0 || p.Regions[r][0] < p.Regions[region][0]) {
			region = r
		}
	}
	return region
}

// countExports counts some more of the inodes that existed before.
func (t *Table) countExports(most int) {
	known := t.View().Remembering().known
	q := &t.State.exportQuotas
	q.counted = t.eachInode(q.counted, most, func(n *Inode) {
		v := t.View()
		v.known = known
		t.account(n, v.countsFor(n))
	})
	t.putNumber(exportQuotasKey, q.counted)
}

// namesCounted bounds the directories of a hard-linked file that countsFor looks at.
const namesCounted = 64

// countsFor is Region at a cost that is small for many inodes together, because the view remembers
// the ways up. It returns 0 for none.
func (v View) countsFor(n *Inode) (region uint64) {
	p := v.State.Policy
	switch {
	case p == nil || p.WholeTree():
		return layout.RootIno
	case n.Parent != 0:
		region, _ = v.Region(n)
		return region
	}
	for _, k := range v.FirstKeys(NamesKey(n.Ino, 0), tree.Key{Hi: n.Ino, Lo: layout.SlotEntryMax}, namesCounted) {
		var dir Inode
		if !v.Inode(k.Lo&^layout.SlotEntry, &dir) {
			continue
		}
		if r := v.regionAbove(&dir); r != 0 && (region == 0 || p.Regions[r][0] < p.Regions[region][0]) {
			region = r
		}
	}
	return region
}

// ExportedDirs returns the exported directories, each once, with their first exports.
func (v View) ExportedDirs() (list []fsop.Export) {
	for _, e := range v.Policy().Exports {
		if !slices.ContainsFunc(list, func(o fsop.Export) bool { return o.Dir == e.Dir }) {
			list = append(list, e)
		}
	}
	return list
}

// ExportUse returns the quota and the use of each exported directory; nothing if there are no such
// quotas.
func (v View) ExportUse() (list []fsop.ExportUse) {
	if !v.State.exportQuotas.on {
		return nil
	}
	for _, e := range v.ExportedDirs() {
		o := v.ownership(exportKey(e.Dir))
		list = append(list, fsop.ExportUse{Quota: fsop.ExportQuota{Path: e.Path, MaxBytes: o.bytesMax, MaxFiles: o.filesMax}, Bytes: o.bytes, Files: o.files})
	}
	return list
}

// exportedAt returns the directory that is exported with a path, 0 if there is none.
func (v View) exportedAt(path string) uint64 {
	for _, e := range v.Policy().Exports {
		if e.Path == path {
			return e.Dir
		}
	}
	return 0
}

// limitExport puts a quota in force, if its path is exported.
func (t *Table) limitExport(q fsop.ExportQuota) {
	dir := t.View().exportedAt(q.Path)
	if dir == 0 {
		return
	}
	if !t.State.exportQuotas.on {
		t.State.exportQuotas.on = true
		t.putNumber(exportQuotasKey, 0)
	}
	o := t.View().ownership(exportKey(dir))
	o.bytesMax, o.filesMax = q.MaxBytes, q.MaxFiles
	t.putOwnership(exportKey(dir), o)
}

// restartExportQuotas forgets all counts, and puts those of some earlier quotas in force whose
// paths are still exported.
func (t *Table) restartExportQuotas(earlier []fsop.ExportUse) {
	t.tree.DeleteRange(exportQuotasKey, tree.Key{Hi: layout.AccountTag, Lo: ^uint64(0)})
	t.State.exportQuotas = exportQuotas{}
	for _, e := range earlier {
		if e.Quota.MaxBytes > 0 || e.Quota.MaxFiles > 0 {
			t.limitExport(e.Quota)
		}
	}
}

// exportOwnership returns how much the export that an inode counts for has and may have; the zero
// value if no quota applies.
func (v View) exportOwnership(ino uint64) ownership {
	if q := &v.State.exportQuotas; !q.on || q.counting() {
		return ownership{}
	}
	dir, _ := v.number(accountKey(ino))
	return v.ownership(exportKey(dir))
}

// MayGrow checks whether the export of an inode may have so much more. The superuser is no
// exception.
func (t *Table) MayGrow(ino, bytes, files uint64) fsop.Status {
	if o := t.View().exportOwnership(ino); exceeds(o.bytes, bytes, o.bytesMax) || exceeds(o.files, files, o.filesMax) {
		return fsop.EDQUOT
	}
	return fsop.OK
}

// withinQuota returns the size and the free part of a file system as an export with a quota sees
// them.
func withinQuota(total, free, used, most uint64) (size, left uint64) {
	if most == 0 {
		return total, free
	}
	left = min(free, most-min(used, most))
	return used + left, left
}

// ifTighter is withinQuota if the quota leaves no more than is free.
func ifTighter(total, free, used, most uint64) (size, left uint64) {
	if most-min(used, most) > free {
		return total, free
	}
	return withinQuota(total, free, used, most)
}

// StatFS answers fsop.StatFS with the limit that the caller would meet first.
func (v View) StatFS(c *fsop.Cred, a *fsop.StatFS) *fsop.StatFSResult {
	var n Inode
	if s := v.Load(a.Object, &n); s != fsop.OK {
		return &fsop.StatFSResult{Head: fsop.Head{Status: s}}
	}
	r, o := &fsop.StatFSResult{Attr: n.Attr()}, v.exportOwnership(n.Ino)
	if n.Removed {
		o = v.exportOwnership(v.removal(&n).export)
	}
	r.TotalBytes, r.FreeBytes = withinQuota(v.State.Total(), v.State.Available(), o.bytes, o.bytesMax)
	r.TotalFiles, r.FreeFiles = withinQuota(v.State.InodesMax, v.State.InodesMax-min(v.State.Inodes, v.State.InodesMax), o.files, o.filesMax)
	if v.State.Rules >= fsop.RulesXattrs {
		o = v.quotaOf(c, c.UID)
		r.TotalBytes, r.FreeBytes = ifTighter(r.TotalBytes, r.FreeBytes, o.bytes, o.bytesMax)
		r.TotalFiles, r.FreeFiles = ifTighter(r.TotalFiles, r.FreeFiles, o.files, o.filesMax)
	}
	return r
}
