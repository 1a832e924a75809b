package inodes

import (
	"bfsd/fsstate/internal/accounts"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/core/fsop"
)

// AccountAudit verifies labels and sums for package fsck.
type AccountAudit struct {
	finder accountFinder
	sums   *accounts.Audit
	report layout.Report
}

// AuditAccounts begins an audit of a state whose Accounts are On.
func (v View) AuditAccounts(report layout.Report) *AccountAudit {
	return &AccountAudit{accountFinder{view: v}, accounts.NewAudit(v.accounts()), report}
}

// Count must be called once for each inode, live or removed.
func (c *AccountAudit) Count(n *Inode) {
	v := c.finder.view
	if n.Removed {
		c.sums.Count(n.Ino, removedFile.Plus(openUse(new(v.removal(n)))))
		return
	}
	c.sums.Count(n.Ino, useOf(n))
	if v.State.Accounts.Counting() || n.Parent == 0 {
		return
	}
	want := c.finder.around(n)
	if n.Type == fsop.TypeDirectory && v.isAccount(n) {
		if a := v.accounts().Account(n.Ino); a.Above != want || a.Terms != v.termsOf(n) {
			c.report("directory %d: its quota %+v does not match the directories above", n.Ino, a)
		}
		want = n.Ino
	}
	label := v.accounts().Label(n.Ino)
	missed := label == 0 && v.State.isExported(want) // earlier levels did not count below RegionDepthMax
	if label != want && !missed {
		c.report("inode %d: counts for directory %d instead of %d", n.Ino, label, want)
	}
}

// Finish compares the sums.
func (c *AccountAudit) Finish() { c.sums.Finish(c.finder.view.State.Accounts, c.report) }
