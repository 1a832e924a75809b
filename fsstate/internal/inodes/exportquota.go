package inodes

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/accounts"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// This is how feature levels before LevelDirQuotas count for exports. From then on exportQuotas is
// the zero value, and an export is one more directory with an account (dirquota.go).
//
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

// Number reads a value that is one number.
func (v View) Number(k tree.Key) (n uint64, ok bool) {
	b, _ := v.Get(k)
	ok = layout.ParseNumbers(b, &n)
	return n, ok
}

func (t *Table) putNumbers(k tree.Key, fields ...*uint64) {
	t.tree.Put(k, layout.AppendNumbers(t.page[:0], fields...))
}

func (t *Table) putNumber(k tree.Key, n uint64) { t.putNumbers(k, &n) }

// addNumber adds to a number modulo 2^64. A number that is 0 has no pair.
func (t *Table) addNumber(k tree.Key, more uint64) {
	if n, _ := t.View().Number(k); n+more != 0 {
		t.putNumber(k, n+more)
	} else {
		t.tree.Delete(k)
	}
}

func (v View) loadExportQuotas() (q exportQuotas) {
	q.counted, q.on = v.Number(layout.AccountsKey)
	return q
}

// recountExport is recount for exports. before or after is nil if the inode comes or goes.
func (t *Table) recountExport(ino uint64, before, after *Inode) {
	if q := &t.State.exportQuotas; !q.on || ino > q.counted {
		return
	}
	if before == nil {
		dir, _ := t.View().Number(layout.LabelKey(after.Parent))
		t.account(after, dir)
		return
	}
	dir, ok := t.View().Number(layout.LabelKey(ino))
	if !ok {
		return
	}
	o := t.View().ownership(layout.ExportKey(dir))
	if o.Bytes -= before.Used; after != nil {
		o.Bytes += after.Used
	} else {
		o.Files--
		t.tree.Delete(layout.LabelKey(ino))
	}
	t.putOwnership(layout.ExportKey(dir), o)
}

// account counts an inode for an exported directory; 0: for none.
func (t *Table) account(n *Inode, dir uint64) {
	if dir != 0 {
		t.putNumber(layout.LabelKey(n.Ino), dir)
		t.own(layout.ExportKey(dir), n)
	}
}

// Reaccount counts a stored file for the quotas that it belongs to, after its names have changed.
func (t *Table) Reaccount(n *Inode) {
	if t.State.Accounts.On {
		f := t.book.Finder()
		f.Relabel(n.node())
		return
	}
	if q := &t.State.exportQuotas; !q.on || n.Ino > q.counted || t.State.FeatureLevel < fsop.LevelRestore {
		return
	}
	was, _ := t.View().Number(layout.LabelKey(n.Ino))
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
		if r, _ := v.Number(layout.LabelKey(dir)); p.Regions[r] != nil && (region == 0 || p.Regions[r][0] < p.Regions[region][0]) {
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
	t.putNumber(layout.AccountsKey, q.counted)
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
	if !v.State.exportQuotas.on && !v.State.Accounts.Exports {
		return nil
	}
	for _, e := range v.ExportedDirs() {
		a := v.accounts().Account(e.Dir)
		list = append(list, fsop.ExportUse{Quota: fsop.ExportQuota{Path: e.Path, MaxBytes: a.Own.Bytes, MaxFiles: a.Own.Files}, Bytes: a.Bytes, Files: a.Files})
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
	if t.State.FeatureLevel >= fsop.LevelDirQuotas {
		if n := new(Inode); t.View().Inode(dir, n) {
			t.book.LimitExport(n.node(), accounts.Limits{Bytes: q.MaxBytes, Files: q.MaxFiles}, t.contents())
		}
		return
	}
	if !t.State.exportQuotas.on {
		t.State.exportQuotas.on = true
		t.putNumber(layout.AccountsKey, 0)
	}
	o := t.View().ownership(layout.ExportKey(dir))
	o.BytesMax, o.FilesMax = q.MaxBytes, q.MaxFiles
	t.putOwnership(layout.ExportKey(dir), o)
}

// restartExportQuotas forgets all counts, and puts those of some earlier quotas in force whose
// paths are still exported.
func (t *Table) restartExportQuotas(earlier []fsop.ExportUse) {
	t.book.Close()
	t.State.exportQuotas = exportQuotas{}
	for _, e := range earlier {
		if e.Quota.MaxBytes > 0 || e.Quota.MaxFiles > 0 {
			t.limitExport(e.Quota)
		}
	}
}

// exportOwnership returns how much the export that an inode counts for has and may have; the zero
// value if no quota applies.
func (v View) exportOwnership(ino uint64) layout.Ownership {
	if q := &v.State.exportQuotas; !q.on || q.counting() {
		return layout.Ownership{}
	}
	dir, _ := v.Number(layout.LabelKey(ino))
	return v.ownership(layout.ExportKey(dir))
}
