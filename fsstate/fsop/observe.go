package fsop

// Fill reads an object for a Cache (fsstate/cache.go): its attributes, and its extended attributes if
// they are small. The result is an ObserveResult. It names the export root of each inode, so no answer
// of the Cache depends on the directories above. In a snapshot it brings what the operation's user
// sees instead, and a directory comes in parts (fsstate/sight.go).
type Fill struct {
	Object   Handle
	Begin    bool   // the Cache is empty: it also needs to know at which level queries are answered
	Entries  uint32 // also all entries of a directory with their attributes, if they take at most so many bytes
	Name     string // also this entry in any case, or that there is none. It may be ".."
	Siblings bool   // also inodes of the object's directory: ls -l asks about one after the other
}

// Kind implements Args.
func (*Fill) Kind() Kind { return KindFill }

func (a *Fill) check() *OpError {
	if len(a.Name) > NameMax {
		return CheckName(a.Name)
	}
	return atMost(ObserveMax, EINVAL, "entries of up to %d bytes", a.Entries)
}

// Observe is the predecessor of Fill. Nothing sends it, but logs and a primary of release 0.11 may
// order it. Instead of export roots it reads the directories above the object.
type Observe struct {
	Object  Handle
	Entries uint32
	Begin   bool
}

// ObserveMax bounds Entries, in bytes.
const ObserveMax = 512 << 10

// Values of Observe.Entries that are too small for any entry.
const (
	ObserveSiblings = 1 // stands for Fill.Siblings
	observeAlone    = 2
)

// AsFill returns what a Fill or an Observe asks for. alone says that a Cache takes only the object
// itself from the result.
func AsFill(args Args) (a Fill, alone bool) {
	o, old := args.(*Observe)
	if !old {
		return *args.(*Fill), false
	}
	return Fill{Object: o.Object, Begin: o.Begin, Entries: o.Entries, Siblings: o.Entries == ObserveSiblings}, o.Entries == observeAlone
}

// ObserveResult answers Fill and Observe.
type ObserveResult struct {
	Head
	Facts        []byte       // see layout/effects.go
	Whole        bool         // the object is a directory, and Facts has all its entries
	FeatureLevel FeatureLevel // with Begin, like the following fields
	Seed         Seed
	// Policy is the export policy; nil if there is none.
	Policy *Policy
}

// Kind implements Args.
func (*Observe) Kind() Kind { return KindObserve }

// Relative is an object that an answer depends on, with its directory; Parent is 0 if it has
// several.
type Relative struct {
	Ino, Parent uint64
}

// CacheMayAnswer reports whether Answer answers operations like this one, given a cache that knows
// enough.
func (op *Op) CacheMayAnswer() bool {
	switch op.Args.(type) {
	case *GetAttr, *Access, *ReadLink, *Read, *Lookup, *ReadDir, *GetXattr, *ListXattrs, *GetACL:
		return op.Arrival == nil
	}
	return false
}

// Touches returns the inode numbers of the objects whose names, attributes or contents the
// operation may change: the object itself, or the directories with its entries.
func (op *Op) Touches() (list []uint64) {
	if op.Args.Kind().operation().effect != changesFiles {
		return nil
	}
	for _, h := range ObjectsOf(op.Args) {
		if h != nil && h.Ino != 0 {
			list = append(list, h.Ino)
		}
	}
	return list
}
