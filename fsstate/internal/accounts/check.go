package accounts

import "bfsd/fsstate/internal/layout"

// Audit compares the accounts with the inodes. It takes memory for each account.
type Audit struct {
	view   View
	own    map[uint64]Use // by label
	used   []uint64       // the keys of own, in the order of their first inodes
	labels uint64
}

// NewAudit begins an audit.
func NewAudit(v View) *Audit { return &Audit{view: v, own: map[uint64]Use{}} }

// Count must be called once for each inode, live or removed.
func (c *Audit) Count(ino uint64, use Use) {
	dir := c.view.Label(ino)
	if dir == 0 {
		return
	}
	if _, known := c.own[dir]; !known {
		c.used = append(c.used, dir)
	}
	c.own[dir] = c.own[dir].Plus(use)
	c.labels++
}

// Finish reports sums, labels and tallies that do not match. head is the one in memory.
func (c *Audit) Finish(head Head, report layout.Report) {
	if stored := c.view.Count(layout.LabelKey(1), layout.LabelKey(layout.InoMax)); stored != c.labels {
		report("quotas of directories: %d labels, but %d inodes have one", stored, c.labels)
	}
	sums := c.sums(report)
	want := head
	want.Quotas, want.NearlyFull = 0, 0
	for dir, a := range c.view.From(0) {
		if a.Use != sums[dir] || (a.Use == Use{} && !a.HasQuota()) {
			report("directory %d: counted with %+v, but holds %+v", dir, a.Use, sums[dir])
		}
		delete(sums, dir)
		quotas, nearlyFull := a.tally()
		want.Quotas += quotas
		want.NearlyFull += nearlyFull
	}
	if len(sums) > 0 {
		report("quotas of directories: %d accounts are missing", len(sums))
	}
	if stored := c.view.Head(); stored != head || head != want {
		report("quotas of directories: counted as %+v and stored as %+v, but are %+v", head, stored, want)
	}
}

// sums returns what each account must have, with those below it.
func (c *Audit) sums(report layout.Report) map[uint64]Use {
	sums := map[uint64]Use{}
	for _, label := range c.used {
		length := 0
		for dir := range c.view.Chain(label) {
			sums[dir] = sums[dir].Plus(c.own[label])
			length++
		}
		if length == ChainMax {
			report("directory %d: the quotas above it form a loop", label)
			break
		}
	}
	return sums
}
