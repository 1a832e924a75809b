package fsstate

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// Of snapshots a Cache keeps each user's sights (sight.go), and under a sight the results that the
// replicas have given to that user. Contents are pieces, whatever the size of their file, and serve all
// users whose sights let them read.

// past is that part of a Cache.
type past struct {
	objects map[uint64]*pastObject
	sights  map[viewer]*keptSight
	bytes   uint64
	refused bool // the feature level has no sights
}

// pastObject is something that sights depend on, from when it is learned until it is dropped. If it is
// learned again it is another one, because it may have changed in between.
type pastObject struct {
	number  uint64
	dropped bool

	// Of an object in a snapshot, whose number a later snapshot may use again:
	snapshot *pastObject
	size     uint64 // of a regular file
	viewers  []viewer
}

// viewer is a user with a handle.
type viewer struct {
	user   string
	handle fsop.Handle
}

type keptSight struct {
	sight
	on      []*pastObject     // of sight.objects
	results map[string][]byte // by their arguments; both are encoded, so no caller shares them
	parts   map[uint64]bool   // of a directory: those that were learned, by their first slots
	bytes   uint64
}

// The memory of a pastObject, of a keptSight, and of one of its results or parts, without their lists and strings.
const (
	pastObjectBytes = 112
	sightBytes      = 384
	resultBytes     = 128
)

func userOf(op *fsop.Op) string {
	return string(fsop.EncodeOp(&fsop.Op{Cred: op.Cred, Machine: op.Machine, Args: new(fsop.GetAttr)}))
}

func resultKey(args fsop.Args) string { return string(fsop.EncodeOp(&fsop.Op{Args: args})) }

// find returns a viewer's sight; nil if there is none, or if one of its objects was dropped.
func (p *past) find(v viewer) *keptSight {
	s := p.sights[v]
	if s == nil || slices.ContainsFunc(s.on, func(o *pastObject) bool { return o.dropped }) {
		return nil
	}
	return s
}

func (p *past) object(number uint64) *pastObject {
	if p.objects[number] == nil {
		p.objects[number] = &pastObject{number: number}
		p.bytes += pastObjectBytes
	}
	return p.objects[number]
}

func (p *past) charge(s *keptSight, bytes int) {
	s.bytes += uint64(bytes)
	p.bytes += uint64(bytes)
}

func (p *past) keepResult(s *keptSight, args fsop.Args, r fsop.Result) {
	key := resultKey(args)
	if s.results[key] != nil {
		return
	}
	if s.results == nil {
		s.results = map[string][]byte{}
	}
	s.results[key] = fsop.EncodeResult(r)
	p.charge(s, resultBytes+len(key)+cap(s.results[key]))
}

func (c *Cache) dropPast(number uint64) {
	if o := c.past.objects[number]; o != nil {
		c.emptyPast(o)
		o.dropped = true
		delete(c.past.objects, number)
		c.past.bytes -= pastObjectBytes
	}
}

// emptyPast drops the sights and the contents of an object.
func (c *Cache) emptyPast(o *pastObject) {
	for _, v := range o.viewers {
		c.past.bytes -= c.past.sights[v].bytes
		delete(c.past.sights, v)
	}
	o.viewers = nil
	c.pieces.Drop(o.number)
}

// coversPast is covers for an operation with a handle in a snapshot.
func (c *Cache) coversPast(h fsop.Handle, args fsop.Args) bool {
	numbers := inodes.State{Super: layout.Super{FeatureLevel: fsop.LevelToday}}
	return !c.past.refused && !numbers.NamesSnapshotDir(h.Ino) && !showsThePresent(args)
}

// attemptPast is Attempt in a snapshot.
func (c *Cache) attemptPast(op *fsop.Op, h fsop.Handle) Attempt {
	ask := &fsop.Fill{Object: h, Begin: !c.begun, Siblings: true}
	switch a := op.Args.(type) {
	case *fsop.Lookup:
		ask.Entries, ask.Name = partBytes, a.Name
	case *fsop.ReadDir:
		ask.Entries = partBytes
	}
	s := c.past.find(viewer{userOf(op), h})
	if s == nil || !c.begun {
		return Attempt{Outcome: Learnable, Learn: ask}
	}
	on := make([]fsop.Relative, len(s.on), len(s.on)+1)
	for i, o := range s.on { // no own change in flight concerns them, because replicas recall them
		on[i] = fsop.Relative{Ino: o.number, Parent: o.number}
	}
	if r := c.answerPast(s, op.Args); r != nil {
		return Attempt{Outcome: Answered, Result: r, On: on}
	}
	if ask.Entries > 0 && s.Attr.Type == fsop.TypeDirectory {
		if first, _ := partOf(&c.state.Seed, &s.Attr, ask.Name); !s.parts[first] {
			return Attempt{Outcome: Learnable, Learn: ask, On: on}
		}
	}
	return Attempt{Outcome: Unanswered, On: on}
}

// answerPast returns nil if a sight does not have the answer.
func (c *Cache) answerPast(s *keptSight, args fsop.Args) fsop.Result {
	if !s.Today && needsToday(args) {
		return nil
	}
	switch a := args.(type) {
	case *fsop.GetAttr:
		return &fsop.GetAttrResult{Attr: s.Attr}
	case *fsop.Access:
		return &fsop.AccessResult{Attr: new(s.Attr), Granted: s.Granted & a.Mask}
	case *fsop.Read:
		return c.readPast(s, a)
	case *fsop.GetACL:
		if n := (inodes.Inode{Mode: s.Attr.Mode}); s.Bare {
			return &fsop.GetACLResult{Attr: new(s.Attr), ACLs: n.ACLs()}
		}
	case *fsop.ListXattrs:
		if s.Bare {
			return new(fsop.ListXattrsResult)
		}
	}
	if encoded := s.results[resultKey(args)]; encoded != nil {
		r, _ := fsop.DecodeResult(args.Kind(), encoded) // our own encoding
		return r
	}
	return nil
}

// reads reports whether the user may certainly read the contents.
func (s *sight) reads() bool {
	return s.Attr.Type == fsop.TypeRegular && s.Granted&fsop.AccessRead != 0
}

func (c *Cache) readPast(s *keptSight, a *fsop.Read) fsop.Result {
	ino, from := s.Attr.Ino, min(a.Offset, s.Attr.Size)
	count := min(uint64(a.Count), s.Attr.Size-from)
	if !s.reads() || !c.pieces.Has(ino, from, from+count) {
		return nil
	}
	r := &fsop.ReadResult{Attr: new(s.Attr), Data: c.pieces.Slice(ino, from, count), EOF: from+count == s.Attr.Size}
	if r.Data == nil && count > 0 {
		r.Data = make([]byte, count)
		c.pieces.Read(ino, from, r.Data)
	}
	return r
}

// FillPast is Fill for an operation that has asked for a user's sights.
func (c *Cache) FillPast(op *fsop.Op, r *fsop.ObserveResult, may func(object uint64) bool) (ok bool) {
	a := op.Args.(*fsop.Fill)
	if !c.begun && a.Begin {
		c.begin(r)
	}
	if r.Status == fsop.ESTALE {
		c.past.refused = true
	}
	if !c.begun || r.Status != fsop.OK {
		return true
	}
	sights, ok := sightsIn(r)
	if !ok {
		return false
	}
	taken := make(map[uint64]bool)
	refused := func(o uint64) bool {
		if _, known := taken[o]; !known {
			taken[o] = may(o)
		}
		return !taken[o]
	}
	user := userOf(op)
	var dir *keptSight
	for i := range sights {
		s := &sights[i]
		if slices.ContainsFunc(s.objects(), refused) {
			continue
		}
		kept := c.keepSight(viewer{user, handleOfAttr(&s.Attr)}, s)
		switch {
		case i == 0 && a.Entries > 0:
			dir = kept
			c.notePart(dir, a.Name)
		case dir != nil && s.Name != "":
			found := &fsop.LookupResult{Object: handleOfAttr(&s.Attr), Attr: &s.Attr, Dir: &dir.Attr}
			c.past.keepResult(dir, &fsop.Lookup{Dir: a.Object, Name: s.Name}, found)
		}
	}
	return true
}

func (c *Cache) notePart(dir *keptSight, name string) {
	first, _ := partOf(&c.state.Seed, &dir.Attr, name)
	if dir.parts == nil {
		dir.parts = map[uint64]bool{}
	}
	if !dir.parts[first] {
		dir.parts[first] = true
		c.past.charge(dir, resultBytes)
	}
}

// keepSight adds a sight. An earlier one stays, with its results, if it is still as good.
func (c *Cache) keepSight(v viewer, s *sight) *keptSight {
	if old := c.past.find(v); old != nil && old.Today == s.Today && slices.Equal(old.On, s.On) {
		return old
	}
	kept := &keptSight{sight: *s}
	for _, number := range s.objects() {
		kept.on = append(kept.on, c.past.object(number))
	}
	o, snapshot := kept.on[0], kept.on[1]
	if o.snapshot != snapshot {
		c.emptyPast(o)
		o.snapshot, o.size = snapshot, 0
	}
	if s.Attr.Type == fsop.TypeRegular {
		o.size = s.Attr.Size
	}
	if old := c.past.sights[v]; old != nil {
		c.past.bytes -= old.bytes
	} else {
		o.viewers = append(o.viewers, v)
	}
	c.past.sights[v] = kept
	c.past.charge(kept, sightBytes+len(v.user)+len(s.Name)+16*len(kept.on))
	return kept
}

// LearnPast takes the result of a user's read in a snapshot, if the cache has that user's sight. fits
// decides whether the result is from a state in which an object was already as the cache has it.
func (c *Cache) LearnPast(op *fsop.Op, r fsop.Result, fits func(object uint64) bool) {
	s := c.past.find(viewer{userOf(op), *fsop.PastHandle(op.Args)})
	if s == nil || showsThePresent(op.Args) || slices.ContainsFunc(s.on, func(o *pastObject) bool { return !fits(o.number) }) {
		return
	}
	switch a := op.Args.(type) {
	case *fsop.Read:
		if result := r.(*fsop.ReadResult); s.reads() && worthKeeping(result) {
			c.keepPiece(a, result)
		}
	case *fsop.Lookup, *fsop.ReadDir, *fsop.ReadLink, *fsop.GetXattr, *fsop.ListXattrs, *fsop.GetACL:
		if r.Code() == fsop.OK || r.Code() == fsop.ENOENT || r.Code() == fsop.ENODATA {
			c.past.keepResult(s, a, r)
		}
	}
}
