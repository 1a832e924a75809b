package inodes

import (
	"encoding/binary"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// Removed files wait in four queues, by whether they were renewed and whether they take space. So
// the next one to go is always the first of a queue, and a change that adds n pages erases n files
// at most. The pairs of RemovedTag exist only while there are such files. By Lo:
//
//	queue | serial number   a removal
//	1<<62                   removedFiles
//	2<<62 | user            the bytes of the user's renewed files
//	3<<62 | directory       the same for an exported directory
const (
	queueFrees   = 1 << 60
	queueRenewed = 1 << 61
	placeMask    = 1<<60 - 1
)

var (
	queues     = [...]uint64{0, queueFrees, queueRenewed, queueRenewed | queueFrees}
	removedKey = tree.Key{Hi: layout.RemovedTag, Lo: 1 << 62}
)

func removalKey(place uint64) tree.Key { return tree.Key{Hi: layout.RemovedTag, Lo: place} }

// removedFiles is the part of the State about removed files; the zero value if there are none.
type removedFiles struct {
	files, bytes uint64 // bytes is the sum of removal.frees
	serial       uint64 // the last one
	ticks        uint64
	ticked       uint64 // when, by Super.Last
}

func (f *removedFiles) fields() []*uint64 {
	return []*uint64{&f.files, &f.bytes, &f.serial, &f.ticks, &f.ticked}
}

// removal is a removed file in its queue.
type removal struct {
	place uint64 // the Lo of its key, and the file's Inode.Extra

	ino, uid, used uint64 // as in the record
	until          uint64 // the tick at which it expires
	export         uint64 // the exported directory that it belonged to, in case its own directory goes
	held, layer    uint64 // see sharedBytes
}

func (r *removal) fields() []*uint64 {
	return []*uint64{&r.ino, &r.uid, &r.used, &r.until, &r.export, &r.held, &r.layer}
}

// frees returns the space that only the removed file takes, in whole pages.
func (r *removal) frees() uint64 { return layout.PagesOf(r.used-r.held) * fsop.PageSize }

// sumKeys returns the keys of the sums that a renewed file is in: its owner's and its export's.
func (r *removal) sumKeys() [2]tree.Key {
	return [2]tree.Key{{Hi: layout.RemovedTag, Lo: 2<<62 | r.uid}, {Hi: layout.RemovedTag, Lo: 3<<62 | r.export}}
}

// getNumbers reads what putNumbers has stored. It ignores any other value.
func (v View) getNumbers(k tree.Key, fields []*uint64) {
	if b, _ := v.Reader.Get(k); len(b) == 8*len(fields) {
		for i, p := range fields {
			*p = binary.BigEndian.Uint64(b[8*i:])
		}
	}
}

func (t *Table) putNumbers(k tree.Key, fields []*uint64) {
	b := t.page[:0]
	for _, p := range fields {
		b = binary.BigEndian.AppendUint64(b, *p)
	}
	t.tree.Put(k, b)
}

func (t *Table) putRemovedFiles() {
	if f := &t.State.removed; f.files > 0 {
		t.putNumbers(removedKey, f.fields())
	} else {
		*f = removedFiles{}
		t.tree.Delete(removedKey)
	}
}

func (v View) removal(n *Inode) removal { return v.removalAt(n.Extra) }

func (v View) removalAt(place uint64) removal {
	r := removal{place: place}
	v.getNumbers(removalKey(place), r.fields())
	return r
}

// oldest returns the file that has waited longest in some queues, nil if they are empty.
func (v View) oldest(of ...uint64) (first *removal) {
	for _, queue := range of {
		v.Keys(removalKey(queue), removalKey(queue|placeMask), func(k tree.Key) bool {
			if first == nil || k.Lo&placeMask < first.place&placeMask {
				first = new(v.removalAt(k.Lo))
			}
			return false
		})
	}
	return first
}

// enqueueLast is enqueue at the end, with a new time. renewed is queueRenewed or 0.
func (t *Table) enqueueLast(n *Inode, r removal, renewed uint64) {
	f := &t.State.removed
	f.serial++
	r.place, r.until = renewed|f.serial, f.ticks+ticksKept
	t.enqueue(n, r)
}

// enqueue stores and counts a removed file that is in no queue.
func (t *Table) enqueue(n *Inode, r removal) {
	t.State.removed.files++
	r.ino, r.uid, r.used = n.Ino, uint64(n.UID), n.Used
	r.held, r.layer = t.View().sharedBytes(n)
	if r.place &^= queueFrees; r.frees() > 0 {
		r.place |= queueFrees
	}
	t.State.removed.bytes += r.frees()
	t.hold(r.layer, 0, r.held)
	t.addToSums(&r, r.used)
	n.Extra = r.place
	t.putRecord(n)
	t.putNumbers(removalKey(r.place), r.fields())
	t.putRemovedFiles()
}

// dequeue undoes enqueue, but leaves the record. The caller stores the removedFiles.
func (t *Table) dequeue(n *Inode) removal {
	r := t.View().removal(n)
	t.tree.Delete(removalKey(r.place))
	t.State.removed.files--
	t.State.removed.bytes -= r.frees()
	t.hold(r.layer, r.held, 0)
	t.addToSums(&r, -r.used)
	return r
}

func (t *Table) addToSums(r *removal, bytes uint64) {
	if r.place&queueRenewed != 0 {
		for _, k := range r.sumKeys() {
			t.addNumber(k, bytes)
		}
	}
}

// removals verifies that the queues have exactly the removed files, and their sums. It returns how
// many bytes of them each layer holds.
func (c *checker) removals() (held map[uint64]uint64) {
	held, sums := map[uint64]uint64{}, map[tree.Key]uint64{}
	var stored removedFiles
	var files, bytes uint64
	c.getNumbers(removedKey, stored.fields())
	c.Keys(removalKey(0), removalKey(removedKey.Lo-1), func(k tree.Key) bool {
		var n Inode
		r := c.removalAt(k.Lo)
		if !c.isRemoved(r.ino, &n) || n.Type != fsop.TypeRegular || n.Extra != r.place || uint64(n.UID) != r.uid || n.Used != r.used {
			c.report("removed files: %+v does not match its inode", r)
		}
		if r.until > stored.ticks+ticksKept || r.place&placeMask > stored.serial || (r.place&queueFrees != 0) != (r.frees() > 0) ||
			r.held > r.used || r.held > 0 && !c.Has(versionKey(r.ino, r.layer)) {
			c.report("removed files: %+v has a wrong time, place or layer", r)
		}
		files, bytes, held[r.layer] = files+1, bytes+r.frees(), held[r.layer]+r.held
		for _, k := range r.sumKeys() {
			if r.place&queueRenewed != 0 && r.used > 0 {
				sums[k] += r.used
			}
		}
		return true
	})
	c.Keys(removalKey(removedKey.Lo+1), removalKey(^uint64(0)), func(k tree.Key) bool {
		if sum, _ := c.number(k); sum == 0 || sum != sums[k] {
			c.report("removed files: the sum at %#x is %d instead of %d", k.Lo, sum, sums[k])
		}
		delete(sums, k)
		return true
	})
	if stored != c.State.removed || stored.files != files || files != c.removed || stored.bytes != bytes || len(sums) > 0 {
		c.report("removed files: counted as %+v, but there are %d, the queues have %d with %d bytes, and %d sums are missing", stored, c.removed, files, bytes, len(sums))
	}
	return held
}
