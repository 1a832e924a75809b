package inodes

import (
	"slices"

	"bfsd/fsstate/internal/accounts"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/core/fsop"
)

// OrderDirQuotas executes an operator's command, whose signature has been verified. After an error
// nothing has changed, and refused is the index of the directory that it is about.
func (t *Table) OrderDirQuotas(o *fsop.DirQuotaOrder) (refused int, s fsop.Status) {
	q := t.State.quotas
	switch {
	case o.Replaces != q.version:
		return 0, fsop.ENOTSYNC
	case len(o.Dirs) > fsop.DirQuotasOrderedMax:
		return 0, fsop.EFBIG
	}
	plan := quotaPlan{View: t.View(), terms: map[uint64]accounts.Terms{}}
	for i := range o.Dirs {
		if s := plan.add(&o.Dirs[i]); s != fsop.OK {
			return i, s
		}
	}
	if i, s := plan.check(); s != fsop.OK {
		return i, s
	}
	for i := range plan.dirs {
		t.limitDirectory(&plan.dirs[i], plan.terms[plan.dirs[i].Ino])
	}
	q.version++
	t.putQuotas(q)
	t.countFiles(CountedByOrder)
	return 0, fsop.OK
}

// quotaPlan is an order that has not changed anything yet.
type quotaPlan struct {
	View
	dirs  []Inode
	terms map[uint64]accounts.Terms // by inode number
}

func (p *quotaPlan) add(q *fsop.DirQuota) fsop.Status {
	dir, s := p.liveDirectoryAt(q.Path)
	if s != fsop.OK {
		return s
	}
	terms := accounts.Terms{Own: accounts.Limits{Bytes: q.MaxBytes, Files: q.MaxFiles}, Each: accounts.Limits{Bytes: q.EachBytes, Files: q.EachFiles}}
	terms.Lasting = terms.Own.IsSet()
	p.dirs, p.terms[dir.Ino] = append(p.dirs, dir), terms
	return fsop.OK
}

// liveDirectoryAt is DirectoryAt for a path that an operator has typed.
func (v View) liveDirectoryAt(path string) (Inode, fsop.Status) {
	if len(path) > fsop.PathMax {
		return Inode{}, fsop.ENAMETOOLONG
	}
	dir, tried, s := v.Follow(path)
	if s == fsop.OK && dir.Type != fsop.TypeDirectory {
		return dir, fsop.ENOTDIR
	}
	if s != fsop.ENOENT {
		return dir, s
	}
	var missing string
	for range tried {
		missing, path = fsop.CutPath(path)
	}
	switch {
	case len(missing) > fsop.NameMax:
		return dir, fsop.ENAMETOOLONG
	case missing == v.State.Snapshots.DirName():
		return dir, fsop.EROFS
	}
	return dir, fsop.ENOENT
}

// termsAfter returns what operators will have set for a directory.
func (p *quotaPlan) termsAfter(dir uint64) accounts.Terms {
	if terms, ok := p.terms[dir]; ok {
		return terms
	}
	return p.accounts().Account(dir).Terms
}

// check verifies the number and the nesting of the quotas. Changing or ending one always works.
func (p *quotaPlan) check() (refused int, s fsop.Status) {
	quotas := p.State.Accounts.Quotas
	for i := range p.dirs {
		dir := &p.dirs[i]
		before, after := p.termsOf(dir), p.terms[dir.Ino]
		begins := after.IsOrdered() && !before.HasQuota()
		beginsEach := after.Each.IsSet() && !before.Each.IsSet()
		if begins {
			quotas++
		}
		if beginsEach {
			quotas += uint64(dir.Nlink) - 2
		}
		switch {
		case !begins && !beginsEach:
		case quotas > fsop.DirQuotasMax:
			return i, fsop.ENOSPC
		case p.depthAfter(dir) > fsop.DirQuotaDepthMax:
			return i, fsop.EMLINK
		}
	}
	return 0, fsop.OK
}

// depthAfter returns how many quotas will apply to a directory's subdirectories, beside those that
// are set for these themselves.
func (p *quotaPlan) depthAfter(dir *Inode) (depth int) {
	at, terms := *dir, p.termsAfter(dir.Ino)
	if terms.Each.IsSet() {
		depth++
	}
	for {
		var parent accounts.Terms
		if at.Ino != layout.RootIno {
			parent = p.termsAfter(at.Parent)
		}
		if terms.IsOrdered() || parent.Each.IsSet() {
			depth++
		}
		if p.State.endsChain(at.Ino) || !p.Inode(at.Parent, &at) {
			return depth
		}
		terms = parent
	}
}

// limitDirectory puts what an operator has set in force. It begins the count only if something in
// the directory must change.
func (t *Table) limitDirectory(dir *Inode, terms accounts.Terms) {
	t.book.Open(layout.InoMax)
	wasAccount, eachBefore := t.View().isAccount(dir), t.View().termsOf(dir).Each
	if terms.IsOrdered() || !t.View().accounts().Account(dir.Ino).Gone {
		t.book.SetTerms(dir.Ino, terms)
	}
	changesLabels := dir.Size > 0 && wasAccount != t.View().isAccount(dir)
	changesDefaults := dir.Nlink > 2 && eachBefore != terms.Each
	switch {
	case terms.Own.IsSet() && t.State.isExported(dir.Ino) && !t.State.Accounts.Exports:
		t.book.SetExports(true)
	case changesLabels || changesDefaults:
		t.book.SetCounted(0)
	}
	f := accountFinder{table: t}
	f.relabelDirectory(dir)
	t.book.CloseIfEmpty()
}

// limitExportedDir is limitExport from RulesDirQuotas on.
func (t *Table) limitExportedDir(ino uint64, most accounts.Limits) {
	var dir Inode
	if !t.View().Inode(ino, &dir) {
		return
	}
	t.book.Open(layout.InoMax)
	if !t.State.Accounts.Exports {
		t.book.SetExports(true)
	}
	terms := t.View().termsOf(&dir)
	terms.Own, terms.Lasting = most, terms.Lasting && most.IsSet()
	t.limitDirectory(&dir, terms)
}

// followExports begins the count after other directories have been exported. A quota that was set
// for an export ends with it.
func (t *Table) followExports(before []fsop.Export) {
	for _, e := range before {
		if terms := t.View().accounts().Account(e.Dir).Terms; !t.State.isExported(e.Dir) && !terms.Lasting {
			terms.Own = accounts.Limits{}
			t.book.SetTerms(e.Dir, terms)
		}
	}
	t.book.SetExports(slices.ContainsFunc(t.View().ExportedDirs(), func(e fsop.Export) bool {
		a := t.View().accounts().Account(e.Dir)
		return !a.Gone && a.Own.IsSet()
	}))
}

// OpenAccounts hands the quotas of exports over to package accounts, because RulesDirQuotas have come
// into force. Their labels and sums are valid as they are.
func (t *Table) OpenAccounts() {
	old := t.State.exportQuotas
	if !old.on {
		return
	}
	t.State.exportQuotas = exportQuotas{}
	t.book.Open(old.counted)
	t.book.SetExports(true)
	t.book.SetCounted(old.counted)
}

// dirTerms is what an operator has set for a directory.
type dirTerms struct {
	ino uint64
	accounts.Terms
}

// orderedQuotas returns all that operators have set for directories, for another state.
func (v View) orderedQuotas() (list []dirTerms) {
	if !v.State.Accounts.On {
		return nil
	}
	for ino, a := range v.accounts().From(0) {
		if a.IsOrdered() {
			list = append(list, dirTerms{ino, a.Terms})
		}
	}
	return list
}

// adoptDirQuotas sets the quotas of another state for those directories that this one has, too. As
// in followExports, that of an export needs the export.
func (t *Table) adoptDirQuotas(list []dirTerms) {
	for _, q := range list {
		if !q.Lasting && !t.State.isExported(q.ino) {
			q.Own = accounts.Limits{}
		}
		var dir Inode
		if t.View().Inode(q.ino, &dir) && dir.Type == fsop.TypeDirectory {
			t.limitDirectory(&dir, q.Terms)
		}
	}
}
