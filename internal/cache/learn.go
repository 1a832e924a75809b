package cache

import (
	"context"

	"bfsd/fsstate"
	"bfsd/internal/fsop"
	"bfsd/internal/lease"
)

// learn asks the replicas for an object, unless another call does, and reports whether they answered.
// In a busy group that may take an agreement, as the read itself would.
func (c *Cache) learn(ctx context.Context, a *fsstate.Observe) bool {
	if _, asked := c.learning.LoadOrStore(*a, true); asked {
		return false
	}
	defer c.learning.Delete(*a)
	r, err := c.call(ctx, &fsstate.Op{Args: a}, false)
	if err != nil || !r.placed() {
		return false
	}
	c.learned.Add(1)
	c.update(func(now int64) { c.takeObserved(a, &r, now) })
	return true
}

// takeObserved takes the objects of an Observe, which are those that fsstate.Watched names.
func (c *Cache) takeObserved(a *fsstate.Observe, r *Reply, now int64) {
	result := r.Decoded.(*fsstate.ObserveResult)
	dumb := result.Status == fsstate.EBADOP
	if a.Begin && (dumb || result.Status == fsstate.OK) {
		if !c.admit(lease.Settings, r, now) {
			return
		}
		c.dumb = dumb
	}
	wellFormed := c.files.Learn(a, result, func(ino uint64) bool {
		return (a.Entries != fsop.ObserveAlone || ino == a.Object.Ino) && c.admit(ino, r, now)
	})
	if !wellFormed {
		c.clear()
	}
}

// admit reports whether files may take an object from a reply, and prepares them for that.
func (c *Cache) admit(o lease.Object, r *Reply, now int64) bool {
	take, keep := c.leases.Learn(o, r.At, r.Watch, now)
	if take && !keep {
		c.files.Drop(o)
	}
	return take
}

// learnFrom keeps what the result of a user's read brings: the contents of a small file, or a part
// of a large directory.
func (c *Cache) learnFrom(op *fsstate.Op, r *Reply) {
	if !r.placed() {
		return
	}
	part := func(ino uint64) bool { return c.leases.LearnPart(ino, r.At) }
	switch a := op.Args.(type) {
	case *fsstate.Read:
		c.update(func(int64) {
			c.files.LearnContents(a, r.Decoded.(*fsstate.ReadResult), func(uint64) bool { return part(a.Object.Ino) })
		})
	case *fsstate.ReadDir:
		c.update(func(now int64) {
			if c.leases.Leased(now) { // otherwise nothing is fresh, and its files would lose their contents
				c.files.LearnListing(a, r.Decoded.(*fsstate.ReadDirResult), part, func(ino uint64) bool { return c.admit(ino, r, now) })
			}
		})
	}
}
