package fsop

// Observe reads an object for a Copy (fsstate/copy.go): its attributes, and those of the
// directories above it that decide its export. Of a directory it also reads all entries and their
// attributes, if these take at most Entries bytes. Small extended attributes come with the object.
type Observe struct {
	Object  Handle
	Entries uint32
	Begin   bool // the Copy is empty: it also needs to know by which rules queries are answered
}

// ObserveMax bounds Observe.Entries, in bytes.
const ObserveMax = 512 << 10

// ObserveSiblings is the Observe.Entries, too small for any entry, that asks for inodes of the
// directory that the object is in. By NFS 3, ls -l asks for the lists of one after the other.
const ObserveSiblings = 1

// ObserveAlone is the Observe.Entries, too small for any entry, by which a Copy says that it will take
// only the object itself. Others' work in the object's directory then recalls nothing.
const ObserveAlone = 2

// ObserveResult answers Observe.
type ObserveResult struct {
	Head
	Facts []byte // see layout/effects.go
	Whole bool   // the object is a directory, and Facts has all its entries
	Rules Rules  // with Begin, like the following fields
	Seed  Seed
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

// CopyMayAnswer reports whether Answer answers operations like this one, given a copy that knows
// enough.
func (op *Op) CopyMayAnswer() bool {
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
