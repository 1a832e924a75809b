package fsstate

import (
	"encoding/binary"
	"slices"

	"bfsd/internal/tree"
)

// A quota of an export limits the bytes and files that belong to its directory, whoever owns them, and df shows it as the size. Each inode has
// a pair that names the exported directory that it counts for, and a new one inherits that from its directory. So a change walks no path.
//
// As with the quotas of users, nothing is counted until there is one, and then in steps. The count begins again when other directories are
// exported.

// exportQuotas is the part of the superblock about these quotas. It has a pair of its own while there are any.
type exportQuotas struct {
	on      bool
	counted uint64 // as in quotas
}

func (q *exportQuotas) counting() bool { return q.on && q.counted < inoMax }

var exportQuotasKey = tree.Key{Hi: accountTag}

// accountKey is the key of the exported directory that an inode counts for.
func accountKey(ino uint64) tree.Key { return tree.Key{Hi: accountTag, Lo: ino} }

// exportKey is the key of an exported directory's ownership.
func exportKey(dir uint64) tree.Key { return tree.Key{Hi: accountTag, Lo: 1<<63 | dir} }

func (v view) number(k tree.Key) (n uint64, ok bool) {
	if b, _ := v.Get(k); len(b) == 8 {
		return binary.BigEndian.Uint64(b), true
	}
	return 0, false
}

func (fs *FS) putNumber(k tree.Key, n uint64) {
	var b [8]byte
	fs.tree.Put(k, binary.BigEndian.AppendUint64(b[:0], n))
}

func (fs *FS) loadExportQuotas() (q exportQuotas) {
	q.counted, q.on = fs.view().number(exportQuotasKey)
	return q
}

// recountExport is recount for exports. before or after is nil if the inode comes or goes.
func (fs *FS) recountExport(ino uint64, before, after *inode) {
	if q := &fs.super.exportQuotas; !q.on || ino > q.counted {
		return
	}
	if before == nil {
		dir, _ := fs.view().number(accountKey(after.parent))
		fs.account(after, dir)
		return
	}
	dir, ok := fs.view().number(accountKey(ino))
	if !ok {
		return
	}
	o := fs.view().ownership(exportKey(dir))
	if o.bytes -= before.used; after != nil {
		o.bytes += after.used
	} else {
		o.files--
		fs.tree.Delete(accountKey(ino))
	}
	fs.putOwnership(exportKey(dir), o)
}

// account counts an inode for an exported directory; 0: for none.
func (fs *FS) account(n *inode, dir uint64) {
	if dir != 0 {
		fs.putNumber(accountKey(n.ino), dir)
		fs.own(exportKey(dir), n)
	}
}

// reaccount counts a stored file for the export that it belongs to, after its names have changed.
func (fs *FS) reaccount(n *inode) {
	if q := &fs.super.exportQuotas; !q.on || n.ino > q.counted || fs.super.rules < rulesRestore {
		return
	}
	was, _ := fs.view().number(accountKey(n.ino))
	if dir := fs.view().countsLikeItsDirectories(n); dir != was {
		fs.recountExport(n.ino, n, nil)
		fs.account(n, dir)
	}
}

// countsLikeItsDirectories is countsFor of a file without a walk, once its directories have been counted.
func (v view) countsLikeItsDirectories(n *inode) (region uint64) {
	p, names := v.super.policy, []tree.Key{namesKey(n.ino, n.parent)}
	if n.parent == 0 {
		names = v.firstKeys(namesKey(n.ino, 0), namesKey(n.ino, inoLast), namesCounted)
	}
	for _, k := range names {
		dir := k.Lo &^ slotEntry
		if p == nil || dir > v.super.exportQuotas.counted {
			return v.remembering().countsFor(n)
		}
		if r, _ := v.number(accountKey(dir)); p.regions[r] != nil && (region == 0 || p.regions[r][0] < p.regions[region][0]) {
			region = r
		}
	}
	return region
}

// countExports counts some more of the inodes that existed before.
func (fs *FS) countExports(most int) {
	known := fs.view().remembering().known
	q := &fs.super.exportQuotas
	q.counted = fs.eachInode(q.counted, most, func(n *inode) {
		v := fs.view()
		v.known = known
		fs.account(n, v.countsFor(n))
	})
	fs.putNumber(exportQuotasKey, q.counted)
}

// namesCounted bounds the directories of a hard-linked file that countsFor looks at.
const namesCounted = 64

// countsFor is region at a cost that is small for many inodes together, because the view remembers the ways up. It returns 0 for none.
func (v view) countsFor(n *inode) (region uint64) {
	p := v.super.policy
	switch {
	case p == nil || p.wholeTree():
		return rootIno
	case n.parent != 0:
		region, _ = v.region(n)
		return region
	}
	for _, k := range v.firstKeys(namesKey(n.ino, 0), tree.Key{Hi: n.ino, Lo: slotEntryMax}, namesCounted) {
		var dir inode
		if !v.inode(k.Lo&^slotEntry, &dir) {
			continue
		}
		if r := v.regionAbove(&dir); r != 0 && (region == 0 || p.regions[r][0] < p.regions[region][0]) {
			region = r
		}
	}
	return region
}

// exportedDirs returns the exported directories, each once, with their first exports.
func (v view) exportedDirs() (list []Export) {
	for _, e := range v.policy().Exports {
		if !slices.ContainsFunc(list, func(o Export) bool { return o.Dir == e.Dir }) {
			list = append(list, e)
		}
	}
	return list
}

// exportUse returns the quota and the use of each exported directory; nothing if there are no such quotas.
func (v view) exportUse() (list []ExportUse) {
	if !v.super.exportQuotas.on {
		return nil
	}
	for _, e := range v.exportedDirs() {
		o := v.ownership(exportKey(e.Dir))
		list = append(list, ExportUse{ExportQuota{e.Path, o.bytesMax, o.filesMax}, o.bytes, o.files})
	}
	return list
}

// exportedAt returns the directory that is exported with a path, 0 if there is none.
func (v view) exportedAt(path string) uint64 {
	for _, e := range v.policy().Exports {
		if e.Path == path {
			return e.Dir
		}
	}
	return 0
}

// limitExport puts a quota in force, if its path is exported.
func (fs *FS) limitExport(q ExportQuota) {
	dir := fs.view().exportedAt(q.Path)
	if dir == 0 {
		return
	}
	if !fs.super.exportQuotas.on {
		fs.super.exportQuotas.on = true
		fs.putNumber(exportQuotasKey, 0)
	}
	o := fs.view().ownership(exportKey(dir))
	o.bytesMax, o.filesMax = q.MaxBytes, q.MaxFiles
	fs.putOwnership(exportKey(dir), o)
}

// restartExportQuotas forgets all counts, and puts those of some earlier quotas in force whose paths are still exported.
func (fs *FS) restartExportQuotas(earlier []ExportUse) {
	fs.tree.DeleteRange(exportQuotasKey, tree.Key{Hi: accountTag, Lo: ^uint64(0)})
	fs.super.exportQuotas = exportQuotas{}
	for _, e := range earlier {
		if e.Quota.MaxBytes > 0 || e.Quota.MaxFiles > 0 {
			fs.limitExport(e.Quota)
		}
	}
}

// exportOwnership returns how much the export that an inode counts for has and may have; the zero value if no quota applies.
func (v view) exportOwnership(ino uint64) ownership {
	if q := &v.super.exportQuotas; !q.on || q.counting() {
		return ownership{}
	}
	dir, _ := v.number(accountKey(ino))
	return v.ownership(exportKey(dir))
}

// mayGrow checks whether the export of an inode may have so much more. The superuser is no exception.
func (fs *FS) mayGrow(ino, bytes, files uint64) Status {
	if o := fs.view().exportOwnership(ino); exceeds(o.bytes, bytes, o.bytesMax) || exceeds(o.files, files, o.filesMax) {
		return EDQUOT
	}
	return OK
}

// withinQuota returns the size and the free part of a file system as an export with a quota sees them.
func withinQuota(total, free, used, most uint64) (size, left uint64) {
	if most == 0 {
		return total, free
	}
	left = min(free, most-min(used, most))
	return used + left, left
}
