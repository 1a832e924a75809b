package inodes

import (
	"bfsd/fsstate/internal/accounts"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/core/fsop"
)

// From RulesDirQuotas on, package accounts keeps the quotas of directories and exports. This file
// decides which account an inode belongs to: the nearest one above it, up to its export.
//
// When accounts come or go, labels and chains are out of date, and Upkeep corrects them in order of
// inode numbers. For a directory that it has not reached, the way up decides. No rename takes a
// directory to another account (MayMove), so a label that is right stays right, and one pass
// suffices.

// accountDepthMax bounds the way up to a directory whose label is right, as posix.RenameDepthMax.
// Beyond it the label found there is a guess, and the count takes further passes.
const accountDepthMax = 1 << 16

func (v View) accounts() accounts.View { return accounts.View{Reader: v.Reader} }

func (s *State) isExported(dir uint64) bool {
	if s.Policy == nil {
		return dir == layout.RootIno
	}
	return s.Policy.Regions[dir] != nil
}

// endsChain reports whether no quota above a directory applies to it.
func (s *State) endsChain(dir uint64) bool { return dir == layout.RootIno || s.isExported(dir) }

// defaultLimits returns the limits that a directory's parent has for each subdirectory.
func (v View) defaultLimits(dir *Inode) accounts.Limits {
	if dir.Ino == layout.RootIno {
		return accounts.Limits{}
	}
	return v.accounts().Account(dir.Parent).Each
}

// isAccount reports whether a directory must have an account.
func (v View) isAccount(dir *Inode) bool {
	a := v.accounts().Account(dir.Ino)
	return a.IsOrdered() || v.defaultLimits(dir).IsSet() || (v.State.Accounts.Exports && v.State.isExported(dir.Ino))
}

// accountFinder finds the accounts that inodes belong to, whatever their labels say. It serves one
// operation, during which no account may come or go.
type accountFinder struct {
	table  *Table            // nil if it only reads
	view   View              // unless it has a table
	known  map[uint64]uint64 // the accounts of directories that the count has not reached
	fixed  map[uint64]bool   // those among them whose chains it has corrected
	places *Reach            // nil unless it is a step of the count

	guessed bool // a way up was longer than accountDepthMax
	changed bool // it has changed a directory's label
}

func (f *accountFinder) current() View {
	if f.table != nil {
		return f.table.View()
	}
	return f.view
}

// ofDirectory returns the account that a live directory is, or is in; 0 if there is none.
func (f *accountFinder) ofDirectory(dir uint64) uint64 {
	v := f.current()
	if dir <= v.State.Accounts.Counted {
		return v.accounts().Label(dir)
	}
	if f.known == nil {
		f.known = map[uint64]uint64{}
	}
	way, account := f.walkUp(dir)
	for _, ino := range way {
		f.known[ino] = account
	}
	return account
}

// walkUp is ofDirectory for one that the count has not reached. It also returns the directories
// that it has read.
func (f *accountFinder) walkUp(dir uint64) (way []uint64, account uint64) {
	v := f.current()
	var at Inode
	for ; dir > v.State.Accounts.Counted && len(way) < accountDepthMax; dir = at.Parent {
		if account, ok := f.known[dir]; ok {
			return way, account
		}
		if f.places != nil && len(way) == 0 {
			f.places.Visit(v, dir)
		}
		way = append(way, dir)
		switch {
		case !v.Inode(dir, &at):
			return way, 0
		case v.isAccount(&at):
			return way, dir
		case v.State.endsChain(dir):
			return way, 0
		}
	}
	f.guessed = f.guessed || dir > v.State.Accounts.Counted
	return way, v.accounts().Label(dir)
}

// around returns the account that a directory's own name counts for, unless an export begins there.
func (f *accountFinder) around(dir *Inode) uint64 {
	if f.current().State.endsChain(dir.Ino) {
		return 0
	}
	return f.ofDirectory(dir.Parent)
}

// account reads an account with the terms and the link that the count will give it.
func (f *accountFinder) account(dir uint64) accounts.Account {
	v := f.current()
	a := v.accounts().Account(dir)
	if dir <= v.State.Accounts.Counted {
		return a
	}
	var n Inode
	if v.Inode(dir, &n) && v.isAccount(&n) {
		a.Terms, a.Above = v.termsOf(&n), f.around(&n)
	}
	return a
}

// termsOf returns the terms that a live directory's account must have.
func (v View) termsOf(dir *Inode) accounts.Terms {
	terms := v.accounts().Account(dir.Ino).Terms
	if terms.Gone { // a restore has brought its number back
		terms = accounts.Terms{}
	}
	terms.Default = v.defaultLimits(dir)
	return terms
}

// ofFile returns the account of a live inode that is no directory. A file that had several names
// before they came to be in different accounts counts once: for the export that it belongs to, and
// there for the most deeply nested account. Among equals it keeps its label.
func (f *accountFinder) ofFile(n *Inode) (best uint64) {
	if n.Parent != 0 {
		return f.ofDirectory(n.Parent)
	}
	label := f.current().accounts().Label(n.Ino)
	bestExport, bestDepth := fsop.ExportsMax, 0
	for _, dir := range f.current().directoriesOf(n) {
		account := f.ofDirectory(dir)
		if account == best {
			continue
		}
		export, depth := f.rank(account)
		deeper := depth > bestDepth || (depth == bestDepth && account == label)
		if export < bestExport || (export == bestExport && deeper) {
			best, bestExport, bestDepth = account, export, depth
		}
	}
	return best
}

// directoriesOf returns the first directories with names of a hard-linked file.
func (v View) directoriesOf(n *Inode) (dirs []uint64) {
	for _, k := range v.FirstKeys(NamesKey(n.Ino, 0), NamesKey(n.Ino, fsop.InoLast), namesCounted) {
		dirs = append(dirs, k.Lo&^layout.SlotEntry)
	}
	return dirs
}

// rank returns the place in the policy of the export that an account counts for, fsop.ExportsMax
// for none, and the length of its chain.
func (f *accountFinder) rank(account uint64) (export, depth int) {
	export = fsop.ExportsMax
	s := f.current().State
	for ; account != 0 && depth < accounts.ChainMax; account = f.account(account).Above {
		depth++
		if s.Accounts.Exports && s.Policy != nil && s.isExported(account) {
			export = s.Policy.Regions[account][0]
		}
	}
	return export, depth
}

// ofRemoved returns the account of a removed file, whose directory may have gone, too.
func (f *accountFinder) ofRemoved(n *Inode, r *layout.Removal) uint64 {
	v := f.current()
	if v.Has(layout.InodeKey(n.Parent)) {
		return f.ofDirectory(n.Parent)
	}
	if label := v.accounts().Label(n.Ino); label != 0 || r.Export == 0 {
		return label
	}
	return f.ofDirectory(r.Export)
}

// fixChain corrects an account and those above it ahead of the count. Only such a chain may get
// another account below it: one that is out of date could lead back to that account.
func (f *accountFinder) fixChain(account uint64) {
	if account <= f.table.State.Accounts.Counted || f.fixed[account] {
		return
	}
	if f.fixed == nil {
		f.fixed = map[uint64]bool{}
	}
	f.fixed[account] = true
	var dir Inode
	if f.current().Inode(account, &dir) {
		f.relabelDirectory(&dir)
	}
}

// relabel corrects the label of a live inode, whose Used is counted as it is in n, or not yet.
func (f *accountFinder) relabel(n *Inode) {
	if n.Type == fsop.TypeDirectory {
		f.relabelDirectory(n)
		return
	}
	account := f.ofFile(n)
	f.fixChain(account)
	f.table.book.Relabel(n.Ino, account, useOf(n))
}

// relabelDirectory also begins, corrects or ends the directory's own account.
func (f *accountFinder) relabelDirectory(dir *Inode) {
	book, account := &f.table.book, f.around(dir)
	f.fixChain(account)
	if f.current().isAccount(dir) {
		book.SetTerms(dir.Ino, f.current().termsOf(dir))
		book.Relink(dir.Ino, account)
		account = dir.Ino
	} else if !f.current().accounts().Account(dir.Ino).Gone {
		book.SetTerms(dir.Ino, accounts.Terms{})
	}
	if book.Relabel(dir.Ino, account, useOf(dir)) {
		f.changed = true
	}
}

func useOf(n *Inode) accounts.Use { return accounts.Use{Bytes: n.Used, Files: 1} }

// recountAccounts is recount for accounts. before or after is nil if the inode comes or goes.
func (t *Table) recountAccounts(before, after *Inode) {
	switch {
	case before == nil:
		f := accountFinder{table: t}
		f.relabel(after)
	case after == nil:
		t.endAccount(before)
		t.book.Relabel(before.Ino, 0, useOf(before))
	default:
		t.book.Add(t.View().accounts().Label(after.Ino), accounts.Use{Bytes: after.Used - before.Used})
	}
}

// endAccount ends the quota of a directory that goes. Its limits stay for its removed files.
func (t *Table) endAccount(n *Inode) {
	if n.Type != fsop.TypeDirectory {
		return
	}
	if a := t.View().accounts().Account(n.Ino); a.HasQuota() {
		t.book.SetTerms(n.Ino, accounts.Terms{Own: a.InForce(), Gone: true})
	}
}

// countAccounts corrects the labels of some more inodes.
func (t *Table) countAccounts(most int) {
	f := accountFinder{table: t, places: new(Reach)}
	counted := t.eachInodeWithin(f.places, t.State.Accounts.Counted, most, f.relabel)
	t.book.Advance(counted, f.guessed, f.changed)
	t.book.CloseIfEmpty()
}

// removedFile is what each removed file adds to its account, beside openUse.
var removedFile = accounts.Use{Removed: 1}

func openUse(r *layout.Removal) accounts.Use {
	if r.Place&layout.QueueRenewed == 0 {
		return accounts.Use{}
	}
	return accounts.Use{Open: r.Used}
}

// countRemoved counts a file that enters a queue. The count skips removed files, so this corrects
// its label.
func (t *Table) countRemoved(n *Inode, r *layout.Removal) {
	if !t.State.Accounts.On {
		return
	}
	f := accountFinder{table: t}
	account := f.ofRemoved(n, r)
	f.fixChain(account)
	t.book.Relabel(n.Ino, account, removedFile)
	t.book.Add(account, openUse(r))
}

// uncountRemoved undoes countRemoved, but leaves the label, which keeps the account.
func (t *Table) uncountRemoved(r *layout.Removal) {
	if t.State.Accounts.On {
		t.book.Add(t.View().accounts().Label(r.Ino), openUse(r).Negated())
	}
}

// unlabelRemoved follows uncountRemoved for a file that is erased.
func (t *Table) unlabelRemoved(ino uint64) {
	if t.State.Accounts.On {
		t.book.Relabel(ino, 0, removedFile)
	}
}
