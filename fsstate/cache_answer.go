package fsstate

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
)

// entriesForLookup bounds what is read of a directory to look up one name in it, in bytes.
const entriesForLookup = 64 << 10

// Outcome says what a Cache can do about an operation.
type Outcome int

// The outcomes.
const (
	Unanswered Outcome = iota // only the replicas can answer
	Answered                  // the cache has answered
	Learnable                 // the cache may answer once it has learned more
)

// Attempt is what a Cache has made of an operation. The zero value is Unanswered.
type Attempt struct {
	Outcome Outcome
	Result  fsop.Result     // if Answered; the caller must not change it
	Learn   *fsop.Fill      // if Learnable
	On      []fsop.Relative // the objects that the cache has looked at, whatever the outcome
}

// Attempt tries to answer a front end's operation.
func (c *Cache) Attempt(via fsop.FrontEnd, op *fsop.Op) Attempt {
	if !c.covers(op) {
		return Attempt{Outcome: Unanswered}
	}
	if h := fsop.PastHandle(op.Args); h != nil {
		return c.attemptPast(op, *h)
	}
	if !c.begun {
		return Attempt{Outcome: Learnable, Learn: c.wanted(op)}
	}
	files, d := inodes.View{Reader: c.tree.Reader(), State: &c.state}.Watching(partial{c})
	v := reader{View: files, members: &nobody}
	asked := call{via: via, op: v.own(op), cached: true}
	v.answer(&asked)
	if !d.Lacking && !c.lacksTarget(op.Args) {
		return Attempt{Outcome: Answered, Result: asked.result, On: d.Read}
	}
	if d.Unread {
		return Attempt{Outcome: Unanswered, On: d.Read}
	}
	learn, helps := c.narrow(c.wanted(op), asked.result, d.Missing)
	if !helps {
		return Attempt{Outcome: Unanswered, On: d.Read}
	}
	return Attempt{Outcome: Learnable, Learn: learn, On: d.Read}
}

// covers reports whether the cache can answer an operation, at least after a Fill.
func (c *Cache) covers(op *fsop.Op) bool {
	if !op.CacheMayAnswer() || fsop.CheckOp(op) != nil {
		return false
	}
	if c.begun && (c.state.FeatureLevel == fsop.LevelFirst || !fsop.InForce(c.state.FeatureLevel, op)) {
		return false
	}
	if h := fsop.PastHandle(op.Args); h != nil {
		return c.coversPast(*h, op.Args)
	}
	switch a := op.Args.(type) {
	case *fsop.Read: // the result of the read itself will help: see LearnContents and LearnPiece
		return c.filled[a.Object.Ino] || c.pieces.Holds(a.Object.Ino)
	case *fsop.Lookup: // the cache does not know which snapshots exist
		return a.Name != fsop.SnapshotDir && a.Name != c.hidden
	}
	return true
}

// wanted returns all that an operation needs, with what its user is likely to need next.
func (c *Cache) wanted(op *fsop.Op) *fsop.Fill {
	ask := &fsop.Fill{Object: *fsop.ObjectsOf(op.Args)[0], Begin: !c.begun}
	switch a := op.Args.(type) {
	case *fsop.Lookup:
		ask.Entries, ask.Name = entriesForLookup, a.Name
	case *fsop.ReadDir:
		ask.Entries = fsop.ObserveMax
		if a.Cookie < posix.CookieDotDot {
			ask.Name = ".."
		}
	case *fsop.GetACL:
		ask.Siblings = true
	case *fsop.ListXattrs, *fsop.GetXattr: // the others of a listing come next
		n, _ := c.inode(ask.Object.Ino)
		ask.Siblings = n.Xattrs == inodes.XattrsUnknown
	}
	return ask
}

// narrow leaves out the entries that the cache has or cannot get, given an incomplete result and the
// inodes that were missing for it. helps is false if the operation itself is the better question.
func (c *Cache) narrow(ask *fsop.Fill, incomplete fsop.Result, missing []uint64) (_ *fsop.Fill, helps bool) {
	dir := ask.Object.Ino
	tooLarge := ask.Entries > 0 && c.large[dir] >= ask.Entries
	listing, lists := incomplete.(*fsop.ReadDirResult)
	switch {
	case tooLarge && lists:
		return nil, false
	case lists && c.whole[dir] && listing.Status == fsop.OK:
		i := slices.IndexFunc(listing.Entries, func(e fsop.DirEntry) bool { return slices.Contains(missing, e.Ino) })
		if i >= 0 && slices.Min(missing) == slices.Max(missing) {
			ask.Entries, ask.Name = 0, listing.Entries[i].Name
		} else if listing.Dir.Size >= listedFrom && !c.worn(dir) {
			return nil, false // see LearnListing
		}
	case tooLarge && c.large[dir] < fsop.ObserveMax && c.worn(dir): // a listing would get more
		ask.Entries = fsop.ObserveMax
	case tooLarge, c.whole[dir] && !c.worn(dir):
		ask.Entries = 0
	}
	return ask, true
}

// worn reports whether the misses in a directory have cost about half as much as learning all of it.
func (c *Cache) worn(dir uint64) bool {
	const sizePerMiss = 512 // a call costs as much as six entries, and an entry adds some 40 to the size
	n, _ := c.inode(dir)
	return c.missed[dir] > n.Size/sizePerMiss+1
}

// lacksTarget reports whether the cache knows a symbolic link without its target. A change to an unknown link, such as a
// Rename, describes only its attributes.
func (c *Cache) lacksTarget(args fsop.Args) bool {
	a, ok := args.(*fsop.ReadLink)
	if !ok {
		return false
	}
	n, _ := c.inode(a.Object.Ino)
	return n.Type == fsop.TypeSymlink && !c.tree.Reader().Has(layout.PageKey(n.Ino, 0))
}
