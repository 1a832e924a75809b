package inodes

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// A page's digest covers its key, so files share pages only in memory. A copy writes the source's
// runs of data, and punches its holes.

const (
	// copyPagesMax is how many pages one operation copies. Batches are bounded by fsop.Op.Work.
	copyPagesMax = fsop.CopyMax / fsop.PageSize
	// copyBuffer is how many bytes it reads before it writes them: they stay in the processor's
	// cache.
	copyBuffer = 64 << 10
)

// Copying is a copy of at least one byte, which lie within the source's size. Its ranges do not
// overlap, and end within SizeMax.
type Copying struct {
	Layer           *Layer // of the source's snapshot; nil: it is live
	Source          uint64
	From, To, Count uint64

	runs []span // of the target, which get data
}

// plan finds the runs, and shortens the copy so that it meets at most copyPagesMax in each file.
func (v View) plan(c *Copying, target *Inode) {
	most := copyPagesMax
	first, end := span{c.To, c.To + c.Count}.pages()
	lo, hi := layout.PageRange(target.Ino, first, min(end, layout.PagesOf(target.Size)))
	if keys := v.FirstKeys(lo, hi, most+1); len(keys) > most {
		c.Count = (keys[most].Lo-layout.SlotPage)*fsop.PageSize - c.To
	}
	upTo := func(page uint64) uint64 { return min(c.Count, max(page*fsop.PageSize, c.From)-c.From) }
	first, end = span{c.From, c.From + c.Count}.pages()
	looked := v.Of(c.Layer).eachPage(c.Source, first, end, func(page uint64, _ tree.Key) bool {
		if most--; most < 0 {
			end = page
			return false
		}
		run := span{c.To + upTo(page), c.To + upTo(page+1)}
		if last := len(c.runs) - 1; last >= 0 && c.runs[last].end == run.from {
			c.runs[last].end = run.end
		} else {
			c.runs = append(c.runs, run)
		}
		return true
	})
	c.Count = upTo(min(looked, end))
}

// PrepareCopy shortens a copy to what one operation does and what fits, and is PrepareWrite for that.
func (t *Table) PrepareCopy(cred *fsop.Cred, n *Inode, c *Copying) fsop.Status {
	t.View().plan(c, n)
	if s := t.mayCopy(cred, n, c); s != fsop.OK {
		count := t.longestFit(span{c.To, c.To + c.Count}, func(count uint64) fsop.Status {
			return t.mayCopy(cred, n, c.beginning(count))
		})
		if count == 0 {
			return s
		}
		*c = *c.beginning(count)
	}
	first, end := span{c.To, c.To + c.Count}.pages()
	if !t.ClearTails(n, c.To+c.Count, int(min(end-first, copyPagesMax))+t.Step()) {
		return fsop.EAGAIN
	}
	return fsop.OK
}

// beginning returns the first bytes of a planned copy.
func (c *Copying) beginning(count uint64) *Copying {
	part, end := *c, c.To+count
	part.Count, part.runs = count, nil
	for _, run := range c.runs {
		if run.from < end {
			part.runs = append(part.runs, span{run.from, min(run.end, end)})
		}
	}
	return &part
}

// mayCopy checks space and quotas for a planned copy.
func (t *Table) mayCopy(cred *fsop.Cred, n *Inode, c *Copying) fsop.Status {
	v, missing := t.View(), uint64(0)
	for _, run := range c.runs { // they are a page apart, so no two meet the same one
		missing += v.unpromised(n, run.extent())
	}
	first, end := span{c.To, c.To + c.Count}.pages()
	kept := v.sharedPages(n, first, end-1, nil) * fsop.PageSize
	margin := kept
	if c.runs == nil { // it uses up no reservation, so only the margin bounds its versions
		margin += VersionCharge + n.Lists.Size()
	}
	if v.promises(n, extent{first, end}, margin) {
		return fsop.OK
	}
	return t.mayChange(cred, n, missing, kept)
}

// sharePages appends whole pages without copying them in memory, if the range consists of such.
func (t *Table) sharePages(n *Inode, c *Copying, at, size uint64) bool {
	from := at - c.To + c.From
	if (at|from|size)%fsop.PageSize != 0 || at < n.Size {
		return false
	}
	pages := make([]*[fsop.PageSize]byte, 0, copyBuffer/fsop.PageSize)
	lo, hi := layout.PageRange(c.Source, from/fsop.PageSize, (from+size)/fsop.PageSize)
	t.View().Of(c.Layer).Scan(lo, hi, func(_ tree.Key, page []byte) bool {
		if len(page) == fsop.PageSize {
			pages = append(pages, (*[fsop.PageSize]byte)(page))
		}
		return true
	})
	if uint64(len(pages))*fsop.PageSize != size {
		return false
	}
	t.preservePages(n, at/fsop.PageSize, (at+size-1)/fsop.PageSize, nil)
	for i, page := range pages {
		t.tree.SharePage(layout.PageKey(n.Ino, at/fsop.PageSize+uint64(i)), page)
	}
	t.charge(n, size)
	n.Size = at + size
	return true
}

// CopyRange does a copy that PrepareCopy has allowed.
func (t *Table) CopyRange(n *Inode, c *Copying) {
	buf, at := make([]byte, min(c.Count, copyBuffer)), c.To
	for _, run := range c.runs {
		t.Punch(n, at, run.from, copyPagesMax)
		for at = run.from; at < run.end; {
			data := buf[:min(run.end-at, copyBuffer-at%fsop.PageSize)]
			if t.sharePages(n, c, at, uint64(len(data))) {
				at += uint64(len(data))
				continue
			}
			clear(data)
			t.View().Of(c.Layer).CopyPages(c.Source, at-c.To+c.From, data)
			t.writePages(n, &fsop.Write{Offset: at, Data: data}, nil, nil)
			at += uint64(len(data))
		}
	}
	t.Punch(n, at, c.To+c.Count, copyPagesMax)
	n.Size = max(n.Size, c.To+c.Count)
}
