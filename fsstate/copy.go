package fsstate

import (
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/member"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// Copy is a part of another process's file system: names, attributes, and the contents of small files. It answers queries by the
// same code as the whole one, and says when it lacks something. Its owner decides what is up to date (internal/cache).
//
// Any number of goroutines may call Answer at the same time, but nothing else meanwhile.
type Copy struct {
	tree   *tree.Tree
	state  inodes.State
	begun  bool
	hidden string            // the name that an operator has given to SnapshotDir
	whole  map[uint64]bool   // directories of which it has all entries
	filled map[uint64]bool   // files of which it has the contents
	page   [PageSize]byte    // a buffer
	large  map[uint64]uint32 // directories whose entries take more bytes than this
	ahead  []piece           // of large files, the oldest first
}

// NewCopy returns an empty copy.
func NewCopy() *Copy {
	c := new(Copy)
	c.Clear()
	return c
}

// Clear drops everything.
func (c *Copy) Clear() {
	*c = Copy{tree: tree.New(), whole: make(map[uint64]bool), filled: make(map[uint64]bool), large: make(map[uint64]uint32)}
}

// Len returns the number of pairs in the copy, and Size their size in bytes.
func (c *Copy) Len() uint64 { return c.tree.Reader().Len() }

// Size is described at Len.
func (c *Copy) Size() uint64 { return c.tree.Reader().Size() }

// entriesForLookup bounds what is read of a directory to look up one name in it, in bytes.
const entriesForLookup = 64 << 10

// Answer answers a front end's operation, and returns the objects that it has looked at. If the result is nil, the copy cannot
// answer; if learn is not nil then, that operation's result may help. The caller must not change the result.
func (c *Copy) Answer(via FrontEnd, op *Op) (result Result, on []Relative, learn *Observe) {
	if !op.CopyMayAnswer() || fsop.CheckOp(op) != nil || fsop.PastHandle(op.Args) != nil || c.begun && !fsop.InForce(c.state.Rules, op) {
		return nil, nil, nil
	}
	ask := &Observe{Begin: !c.begun}
	if p := c.state.Policy; c.begun && (p == nil || p.WholeTree()) {
		ask.Entries = fsop.ObserveAlone // no answer about it depends on the directories above
	}
	switch a := op.Args.(type) {
	case *Read:
		if !c.filled[a.Object.Ino] && !c.hasPieces(a.Object.Ino) {
			return nil, nil, nil // the result of the read itself will help: see LearnContents
		}
	case *Lookup:
		if a.Name == SnapshotDir || a.Name == c.hidden {
			return nil, nil, nil // the copy knows nothing of snapshots
		}
		ask.Entries = entriesForLookup
	case *ReadDir:
		ask.Entries = ObserveMax
	case *fsop.GetACL:
		ask.Entries = fsop.ObserveSiblings
	case *ListXattrs, *GetXattr:
		if c.fromListing(fsop.ObjectsOf(a)[0].Ino) { // the others of the listing come next
			ask.Entries = fsop.ObserveSiblings
		}
	}
	ask.Object = *fsop.ObjectsOf(op.Args)[0]
	if c.begun {
		files, d := inodes.View{Reader: c.tree.Reader(), State: &c.state}.Watching(partial{c})
		v := reader{files, &nobody}
		asked := call{via: via, op: v.own(op)}
		v.answer(&asked)
		on = d.Read
		if !d.Lacking && !c.lacksTarget(op.Args) {
			return asked.result, on, nil
		}
		if d.Unread {
			return nil, on, nil
		}
	}
	if limit, tried := c.large[ask.Object.Ino]; tried && ask.Entries > fsop.ObserveAlone && limit >= ask.Entries {
		return nil, on, nil
	}
	return nil, on, ask
}

// lacksTarget reports whether the copy knows a symbolic link without its target. A change to an unknown link, such as a
// Rename, describes only its attributes.
func (c *Copy) lacksTarget(args Args) bool {
	a, ok := args.(*ReadLink)
	if !ok {
		return false
	}
	var n inodes.Inode
	record, _ := c.tree.Get(layout.InodeKey(a.Object.Ino))
	_, known := c.tree.Get(layout.PageKey(a.Object.Ino, 0))
	return n.Decode(a.Object.Ino, record) && n.Type == TypeSymlink && !known
}

// Learn takes the result of an Observe. may decides which objects the copy takes. After a malformed result the copy must be
// cleared: ok is false.
func (c *Copy) Learn(a *Observe, r *ObserveResult, may func(ino uint64) bool) (ok bool) {
	if r.Status != OK || !c.begun && !c.begin(a, r) {
		return true
	}
	taken := make(map[uint64]bool)
	ok = layout.Facts(r.Facts, func(k tree.Key, value []byte) {
		if value == nil || k.Hi == 0 || k.Hi > layout.InoMax {
			return
		}
		take, known := taken[k.Hi]
		if !known {
			take = may(k.Hi)
			taken[k.Hi] = take
			if take {
				c.renew(k.Hi, value, r.Whole && k.Hi == a.Object.Ino)
			}
		}
		if take {
			c.tree.Put(k, value)
		}
	})
	if a.Entries > fsop.ObserveAlone && !r.Whole && taken[a.Object.Ino] {
		c.large[a.Object.Ino] = a.Entries
	}
	return ok
}

// renew prepares an object for a new record. If the record is the same, its entries are still right.
func (c *Copy) renew(ino uint64, record []byte, whole bool) {
	if old, ok := c.tree.Get(layout.InodeKey(ino)); !ok || string(old) != string(record) {
		c.Drop(ino)
	}
	if whole {
		c.whole[ino] = true
	}
}

func (c *Copy) begin(a *Observe, r *ObserveResult) bool {
	if !a.Begin || r.Rules > RulesNewest {
		return false
	}
	c.state = inodes.State{Super: layout.Super{Rules: r.Rules, Seed: r.Seed}}
	if r.Policy != nil {
		p, err := inodes.NewPolicy(*r.Policy, inodes.View{Reader: c.tree.Reader(), State: &c.state})
		if err != nil {
			return false
		}
		c.state.Policy = p
	}
	c.begun = layout.Facts(r.Facts, func(k tree.Key, value []byte) {
		if k == inodes.DirectoryKey {
			c.hidden = string(value)
		}
	})
	return true
}

// Drop removes an object from the copy. 0 stands for what Observe.Begin has brought.
func (c *Copy) Drop(ino uint64) {
	if ino == 0 {
		c.begun, c.hidden = false, ""
		return
	}
	c.tree.DeleteRange(layout.InodeKey(ino), tree.Key{Hi: ino, Lo: ^uint64(0)})
	delete(c.whole, ino)
	delete(c.filled, ino)
	delete(c.large, ino)
	c.dropPieces(ino)
}

// Taking says what a copy does with a change to an object.
type Taking int

// The ways to take a change.
const (
	Take   Taking = iota
	Ignore        // the object stays as it is
	Drop          // the copy no longer has the object
)

// Apply takes what op has changed, as described by FS.Effects. take decides for each object, and for each file's Contents. gone is told
// the objects that no longer exist, whatever take said. After a malformed description the copy must be cleared: ok is false.
func (c *Copy) Apply(op *Op, description []byte, take func(ino uint64) Taking, gone func(ino uint64)) (ok bool) {
	decisions := make(map[uint64]Taking)
	return layout.Facts(description, func(k tree.Key, value []byte) {
		if k.Hi == 0 || k.Hi > layout.InoMax {
			return
		}
		how, known := decisions[k.Hi]
		if !known {
			how = take(k.Hi)
			decisions[k.Hi] = how
			if how == Drop {
				c.Drop(k.Hi)
			}
		}
		var n inodes.Inode
		if k.Lo == 0 && value != nil && n.Decode(k.Hi, value) {
			c.applyContents(op.Args, &n, take)
		}
		switch {
		case value == nil && k.Lo == 0, n.Removed:
			c.Drop(k.Hi)
			gone(k.Hi)
		case how != Take:
		case value != nil:
			c.tree.Put(k, value)
			c.noteEmpty(&n)
			if kind := op.Args.Kind(); kind == KindSetXattr || kind == KindRemoveXattr { // effects have no values, which may be large
				c.tree.DeleteRange(layout.XattrRange(k.Hi))
			}
		default:
			c.tree.Delete(k)
		}
	})
}

// noteEmpty notes that the copy has all entries of a directory because there are none.
func (c *Copy) noteEmpty(n *inodes.Inode) {
	if n.Type == TypeDirectory && n.Size == 0 {
		c.tree.DeleteRange(layout.EntryRange(n.Ino, 0))
		c.whole[n.Ino] = true
	}
}

// partial is a Copy as queries see it. Its methods implement inodes.Partial, and are not for the Copy's users.
type partial struct{ *Copy }

func (c partial) HasEntries(dir uint64) bool { return c.whole[dir] }

func (c partial) HasPages(ino uint64) bool { return c.filled[ino] }

// nobody has no settings, and so admits every front end. Replicas tell a Copy nothing unless they admit it.
var nobody member.Roster
