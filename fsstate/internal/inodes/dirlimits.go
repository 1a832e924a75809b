package inodes

import (
	"slices"

	"bfsd/fsstate/internal/accounts"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/core/fsop"
)

// Quota is the use and the limits of an export or another directory.
type Quota struct {
	layout.Ownership
	Dir  uint64
	open uint64 // the bytes of its removed files that are in use
}

func quotaOf(dir uint64, a *accounts.Account) Quota {
	most := a.InForce()
	return Quota{layout.Ownership{Bytes: a.Bytes, Files: a.Files, BytesMax: most.Bytes, FilesMax: most.Files}, dir, a.Open}
}

// QuotaList has space for the usual chain of quotas, which then needs no allocation.
type QuotaList [4]Quota

// QuotasAbove returns the quotas that apply to an inode, live or removed, the innermost first.
func (v View) QuotasAbove(n *Inode, buf *QuotaList) []Quota {
	list := buf[:0]
	f := accountFinder{view: v}
	switch {
	case !v.State.Accounts.On && n.Removed:
		return append(list, Quota{Ownership: v.exportOwnership(v.removal(n).Export)})
	case !v.State.Accounts.On:
		return append(list, Quota{Ownership: v.exportOwnership(n.Ino)})
	case n.Removed:
		return f.appendQuotas(list, f.ofRemoved(n, new(v.removal(n))))
	case n.Type == fsop.TypeDirectory: // new inodes get the right label, whatever the directory's is
		return f.appendQuotas(list, f.ofDirectory(n.Ino))
	}
	for dir, a := range v.accounts().Chain(v.accounts().Label(n.Ino)) {
		list = append(list, quotaOf(dir, &a))
	}
	return list
}

func (f *accountFinder) appendQuotas(list []Quota, account uint64) []Quota {
	for account != 0 && len(list) < accounts.ChainMax {
		a := f.account(account)
		list = append(list, quotaOf(account, &a))
		account = a.Above
	}
	return list
}

func (q *Quota) isExceededBy(bytes, files uint64) bool {
	return Exceeds(q.Bytes, bytes, q.BytesMax) || Exceeds(q.Files, files, q.FilesMax)
}

// MayGrow checks whether the quotas above a directory allow so much more in it. The superuser is no
// exception.
func (t *Table) MayGrow(dir *Inode, bytes, files uint64) fsop.Status {
	var buf QuotaList
	for _, q := range t.View().QuotasAbove(dir, &buf) {
		if q.isExceededBy(bytes, files) {
			return fsop.EDQUOT
		}
	}
	return fsop.OK
}

// MayHaveSubdirectory checks that a new subdirectory could get the quota that it is due.
func (t *Table) MayHaveSubdirectory(dir *Inode) fsop.Status {
	if t.State.Accounts.Quotas >= fsop.DirQuotasMax && t.View().accounts().Account(dir.Ino).Each.IsSet() {
		return fsop.EDQUOT
	}
	return fsop.OK
}

// mayGrowOpen checks whether a removed file may have so many more bytes. With the other removed
// files that are in use, it must fit into what each quota leaves.
func (t *Table) mayGrowOpen(n *Inode, r *layout.Removal, bytes uint64) fsop.Status {
	v := t.View()
	var buf QuotaList
	for _, q := range v.QuotasAbove(n, &buf) {
		open, counted := q.open, v.isCountedFor(n.Ino, q.Dir)
		if !v.State.Accounts.On {
			open, _ = v.Number(r.SumKeys()[1])
			counted = true
		}
		if !counted || r.Place&layout.QueueRenewed == 0 {
			open += r.Used
		}
		if q.isExceededBy(open+bytes, 0) {
			return fsop.EDQUOT
		}
	}
	return fsop.OK
}

// isCountedFor reports whether an account's sums include an inode.
func (v View) isCountedFor(ino, account uint64) bool {
	if !v.State.Accounts.On {
		return false
	}
	for dir := range v.accounts().Chain(v.accounts().Label(ino)) {
		if dir == account {
			return true
		}
	}
	return false
}

// MayLink checks that another name of a file is in an account that has one already.
func (t *Table) MayLink(n, dir *Inode) fsop.Status {
	if !t.State.Accounts.On {
		return fsop.OK
	}
	f := accountFinder{view: t.View()}
	target, dirs := f.ofDirectory(dir.Ino), []uint64{n.Parent}
	if n.Parent == 0 {
		dirs = f.view.directoriesOf(n)
	}
	if !slices.ContainsFunc(dirs, func(dir uint64) bool { return f.ofDirectory(dir) == target }) {
		return fsop.EXDEV
	}
	return fsop.OK
}

// Move is a rename to another directory.
type Move struct {
	Source, From, To *Inode
	Name             string // the new one
	Replaced         *Inode // nil if the name is free
	Refills          bool   // the name is vacated: see vacated.go
}

// MayMove checks the quotas that a rename would enter. Only a file with one name can go to another
// account: for anything else that would take a count, or leave names in both.
func (t *Table) MayMove(m *Move) fsop.Status {
	if !t.State.Accounts.On {
		return fsop.OK
	}
	f := accountFinder{view: t.View()}
	target := f.ofDirectory(m.To.Ino)
	if f.ofDirectory(m.From.Ino) == target {
		return fsop.OK
	}
	if m.Source.Nlink > 1 { // as every directory has
		return fsop.EXDEV
	}
	for _, q := range f.appendQuotas(nil, target) {
		if !f.view.isCountedFor(m.Source.Ino, q.Dir) && !f.view.admits(&q, m) {
			return fsop.EDQUOT
		}
	}
	return fsop.OK
}

// admits reports whether a quota has space for a file from outside.
func (v View) admits(q *Quota, m *Move) bool {
	bytes, files := m.Source.Used, uint64(1)
	switch old := m.Replaced; {
	case m.Refills:
		// A refusal would cost the user the old file, which still counts under its hidden name. That
		// name may stay, so only a bound on the excess keeps this from being repeated without end.
		// A file that exceeds the limit by itself could never fit.
		return !Exceeds(0, max(bytes, q.Bytes/2), q.BytesMax) && !Exceeds(0, q.Files/2, q.FilesMax)
	case old == nil:
		bytes += EntryCharge(m.Name)
	case old.Nlink == 1 && v.isCountedFor(old.Ino, q.Dir):
		bytes, files = bytes-min(bytes, old.Used), 0
	}
	return !q.isExceededBy(bytes, files)
}
