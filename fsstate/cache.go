package fsstate

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/member"
	"bfsd/fsstate/internal/pieces"
	"bfsd/internal/base/tree"
)

// Cache is a part of another process's file system: names, attributes, the contents of small files,
// and pieces of large ones. It answers queries by the same code as the whole one, and says when it
// lacks something. Its owner decides what is up to date (internal/client/cache).
//
// Any number of goroutines may call Attempt at the same time, but nothing else meanwhile.
type Cache struct {
	tree   *tree.Tree
	state  inodes.State
	begun  bool
	hidden string              // the name that an operator has given to SnapshotDir
	whole  map[uint64]bool     // directories of which it has all entries
	filled map[uint64]bool     // files of which it has the contents
	page   [fsop.PageSize]byte // a buffer
	large  map[uint64]uint32   // directories whose entries take more bytes than this
	missed map[uint64]uint64   // of whole or large directories: entries that were asked for, by name or in pages

	pieces    pieces.Index // of large files
	piecesMax uint64       // their memory, in bytes

	past past // of snapshots
}

// NewCache returns an empty cache.
func NewCache() *Cache {
	c := &Cache{piecesMax: AheadMax}
	c.Clear()
	return c
}

// Clear drops everything.
func (c *Cache) Clear() {
	*c = Cache{
		tree: tree.New(), whole: map[uint64]bool{}, filled: map[uint64]bool{}, large: map[uint64]uint32{}, missed: map[uint64]uint64{},
		piecesMax: c.piecesMax, past: past{objects: map[uint64]*pastObject{}, sights: map[viewer]*keptSight{}},
	}
}

// Len returns the number of pairs in the cache, and Size their size in bytes with that of sights.
func (c *Cache) Len() uint64 { return c.tree.Reader().Len() }

// Size is described at Len.
func (c *Cache) Size() uint64 { return c.tree.Reader().Size() + c.past.bytes }

// Fill takes the result of what an Attempt has asked for. may decides which objects the cache takes. After a malformed result the
// cache must be cleared: ok is false.
func (c *Cache) Fill(a *fsop.Fill, r *fsop.ObserveResult, may func(ino uint64) bool) (ok bool) {
	if !c.begun && a.Begin {
		c.begin(r)
	}
	if !c.begun || r.Status != fsop.OK {
		return true
	}
	if a.Name != "" && (c.whole[a.Object.Ino] || c.large[a.Object.Ino] > 0) {
		c.missed[a.Object.Ino]++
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
	if a.Entries > c.large[a.Object.Ino] && !r.Whole && taken[a.Object.Ino] {
		c.large[a.Object.Ino] = a.Entries
	}
	return ok
}

// renew prepares an object for a new record. If the record is the same, its entries are still right.
func (c *Cache) renew(ino uint64, record []byte, whole bool) {
	if old, ok := c.tree.Get(layout.InodeKey(ino)); !ok || string(old) != string(record) {
		c.Drop(ino)
	}
	if whole {
		c.whole[ino] = true
		delete(c.missed, ino)
	}
}

// begin takes what Fill.Begin has brought. If the feature level is too old or too new for a cache, it
// takes the first one, under which it answers nothing and asks for nothing.
func (c *Cache) begin(r *fsop.ObserveResult) {
	if r.Status == fsop.EBADOP || r.FeatureLevel > fsop.LevelNewest {
		c.begun, c.state = true, inodes.State{Super: layout.Super{FeatureLevel: fsop.LevelFirst}}
		return
	}
	if r.Status != fsop.OK {
		return
	}
	c.past.refused = false // the level may have risen
	c.state = inodes.State{Super: layout.Super{FeatureLevel: r.FeatureLevel, Seed: r.Seed}}
	if r.Policy != nil {
		p, err := inodes.NewPolicy(*r.Policy, inodes.View{Reader: c.tree.Reader(), State: &c.state})
		if err != nil {
			return
		}
		c.state.Policy = p
	}
	c.begun = layout.Facts(r.Facts, func(k tree.Key, value []byte) {
		if k == inodes.DirectoryKey {
			c.hidden = string(value)
		}
	})
}

// Drop removes an object from the cache. 0 stands for what Fill.Begin has brought.
func (c *Cache) Drop(ino uint64) {
	if ino == 0 {
		c.begun, c.hidden = false, ""
		return
	}
	if ino > fsop.InoLast {
		c.dropPast(ino)
		return
	}
	c.tree.DeleteRange(layout.InodeKey(ino), tree.Key{Hi: ino, Lo: ^uint64(0)})
	delete(c.whole, ino)
	delete(c.filled, ino)
	delete(c.large, ino)
	delete(c.missed, ino)
	c.pieces.Drop(ino)
}

// Taking says what a cache does with a change to an object.
type Taking int

// The ways to take a change.
const (
	Take   Taking = iota
	Ignore        // the object stays as it is
	Drop          // the cache no longer has the object
	AsFile        // for Contents: as their file
)

// Apply takes what op has changed, as described by FS.Effects. take decides for each object, and for each file's Contents. gone is told
// the objects that no longer exist, whatever take said. After a malformed description the cache must be cleared: ok is false.
func (c *Cache) Apply(op *fsop.Op, description []byte, take func(ino uint64) Taking, gone func(ino uint64)) (ok bool) {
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
			c.applyContents(op, &n, how, take)
		}
		switch {
		case value == nil && k.Lo == 0, n.Removed:
			c.Drop(k.Hi)
			gone(k.Hi)
		case how != Take:
		case value != nil:
			c.noteUnlinked(&n)
			c.tree.Put(k, value)
			c.noteEmpty(&n)
			if kind := op.Args.Kind(); kind == fsop.KindSetXattr || kind == fsop.KindRemoveXattr { // effects have no values, which may be large
				c.tree.DeleteRange(layout.XattrRange(k.Hi))
			}
		default:
			c.tree.Delete(k)
		}
	})
}

// noteUnlinked drops the export root of a file whose new record has fewer names. The rest may be in
// other exports.
func (c *Cache) noteUnlinked(n *inodes.Inode) {
	if old, known := c.inode(n.Ino); known && n.Type != fsop.TypeDirectory && n.Nlink < old.Nlink {
		c.tree.Delete(layout.RegionKey(n.Ino))
	}
}

func (c *Cache) inode(ino uint64) (n inodes.Inode, known bool) {
	record, _ := c.tree.Get(layout.InodeKey(ino))
	known = n.Decode(ino, record)
	return n, known
}

// noteEmpty notes that the cache has all entries of a directory because there are none.
func (c *Cache) noteEmpty(n *inodes.Inode) {
	if n.Type == fsop.TypeDirectory && n.Size == 0 {
		c.tree.DeleteRange(layout.EntryRange(n.Ino, 0))
		c.whole[n.Ino] = true
	}
}

// partial is a Cache as queries see it. Its methods implement inodes.Partial, and are not for the Cache's users.
type partial struct{ *Cache }

func (c partial) HasEntries(dir uint64) bool { return c.whole[dir] }

func (c partial) HasPages(ino uint64) bool { return c.filled[ino] }

// nobody has no settings, and so admits every front end. Replicas tell a Cache nothing unless they admit it.
var nobody member.Roster
