package accounts

import (
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// label is the pair of an inode in an account. From fsop.LevelHeld on, it outlives the inode for as
// long as snapshots keep some of that. So a removed directory's account lasts exactly as long as the
// directory can be restored.
type label struct {
	dir  uint64
	held uint64 // what it adds to Use.Held: all that snapshots keep of the inode, or 0 until the count has reached it
	gone bool   // the inode has gone, and adds nothing else
}

const goneBit = 1 << 63

func parseLabel(b []byte) label {
	switch len(b) {
	case 8:
		return label{dir: binary.BigEndian.Uint64(b)}
	case 16:
		first := binary.BigEndian.Uint64(b)
		return label{first &^ goneBit, binary.BigEndian.Uint64(b[8:]), first&goneBit != 0}
	}
	return label{}
}

func (v View) label(ino uint64) label {
	b, _ := v.Get(layout.LabelKey(ino))
	return parseLabel(b)
}

// Label returns the account that an existing inode is counted for, or 0.
func (v View) Label(ino uint64) uint64 {
	if l := v.label(ino); !l.gone {
		return l.dir
	}
	return 0
}

// IsCountedFor reports whether an account's sums include an inode.
func (v View) IsCountedFor(ino, account uint64) bool {
	for dir := range v.Chain(v.Label(ino)) {
		if dir == account {
			return true
		}
	}
	return false
}

func (b *Book) putLabel(ino uint64, l label) {
	if l.dir == 0 || (l.gone && l.held == 0) {
		b.keys.Delete(layout.LabelKey(ino))
		return
	}
	value := binary.BigEndian.AppendUint64(b.buffer[:0], l.dir|bit(l.gone)*goneBit)
	if l.held > 0 {
		value = binary.BigEndian.AppendUint64(value, l.held)
	}
	b.keys.Put(layout.LabelKey(ino), value)
}

// heldAfter returns what a label must add to Use.Held, now that snapshots keep so much more of its
// inode, modulo 2^64.
func (b *Book) heldAfter(ino uint64, l label, more uint64) uint64 {
	switch {
	case b.files.Level() < fsop.LevelHeld:
		return 0
	case l.held == 0:
		return b.files.Held(b.keys.Reader(), ino)
	}
	return l.held + more
}

// Hold records that snapshots keep so much more of an inode, modulo 2^64. Files.Held must already
// include that.
func (b *Book) Hold(ino, more uint64) {
	l := b.view().label(ino)
	if l.dir == 0 {
		return
	}
	if held := b.heldAfter(ino, l, more); held != l.held {
		b.Add(l.dir, Use{Held: held - l.held})
		b.putLabel(ino, label{l.dir, held, l.gone})
	}
}

// relabel moves an inode with its use to an account; 0: to none. It reports whether it was in another.
func (b *Book) relabel(ino, dir uint64, use Use) bool {
	was := b.view().label(ino)
	if was.dir == dir && !was.gone {
		return false
	}
	leaves := use
	if was.gone {
		leaves = Use{}
	}
	use.Held, leaves.Held = b.heldAfter(ino, was, 0), was.held
	b.Add(dir, use) // first, so that an account in both chains is never empty
	b.Add(was.dir, leaves.Negated())
	b.putLabel(ino, label{dir: dir, held: use.Held})
	return true
}

// retire takes an inode that goes out of its account, except for what snapshots keep of it.
func (b *Book) retire(ino uint64, use Use) {
	l := b.view().label(ino)
	if l.dir == 0 || l.gone {
		return
	}
	held := b.heldAfter(ino, l, 0)
	use.Held = l.held - held
	b.Add(l.dir, use.Negated())
	b.putLabel(ino, label{l.dir, held, true})
}
