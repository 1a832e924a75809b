// Package pieces keeps the parts of large files that a front end has read, within a limit of memory.
// It knows nothing of leases or inodes: its owner says which bytes are out of date.
//
// A piece is the result of one read. It is never copied or changed, so a reply to a client can refer
// to it even after it has left the index. Pieces are the unit of memory, and leave in LRU order.
// An extent is a range of a file that one piece still stands for. A write only cuts its range out of
// the extents, so the rest of the piece stays in use.
package pieces

import "sync"

// overhead is the memory of the index for one piece, in bytes, if it is the only one in its window.
const overhead = 256

// Index finds pieces by file and offset. The zero value is empty. Has, Holds, Slice and Read may run
// at the same time; the other methods must run alone.
type Index struct {
	files map[uint64]*file // none is empty
	bytes uint64           // the sum of all costs

	mu             sync.Mutex // for the order of use, which readers change
	oldest, newest *piece
}

type piece struct {
	file         *file
	position     int    // in file.pieces
	from         uint64 // the offset of data in the file
	data         []byte
	cost         uint64 // bytes of memory
	extents      int    // that refer to it; it leaves with the last
	older, newer *piece
}

// Bytes returns the memory of the pieces and their index.
func (x *Index) Bytes() uint64 { return x.bytes }

// Add keeps data, which must not be empty or change any more, as a file's bytes at an offset. memory
// is the size of the allocation that data lies in.
func (x *Index) Add(ino, offset uint64, data []byte, memory uint64) {
	end := offset + uint64(len(data))
	x.Cut(ino, offset, end)
	f := x.files[ino]
	if f == nil {
		f = &file{ino: ino, windows: make(map[uint64][]extent)}
		if x.files == nil {
			x.files = make(map[uint64]*file)
		}
		x.files[ino] = f
		x.bytes += fileOverhead
	}
	p := &piece{file: f, position: len(f.pieces), from: offset, data: data, cost: memory + overhead}
	f.pieces = append(f.pieces, p)
	f.insert(extent{offset, end, p})
	x.bytes += p.cost
	x.link(p)
}

// Cut forgets a file's bytes from one offset up to another. Its time grows with that range.
func (x *Index) Cut(ino, from, to uint64) {
	if f := x.files[ino]; f != nil {
		f.cut(from, to, x.release)
	}
}

// Drop forgets a file.
func (x *Index) Drop(ino uint64) {
	f := x.files[ino]
	if f == nil {
		return
	}
	for len(f.pieces) > 0 {
		x.release(f.pieces[len(f.pieces)-1])
	}
}

// Shrink drops the pieces that were used least recently, until the rest takes at most so many bytes.
func (x *Index) Shrink(most uint64) {
	for x.bytes > most {
		p := x.oldest
		p.file.remove(p)
		x.release(p)
	}
}

// release forgets a piece, and its file with the last one.
func (x *Index) release(p *piece) {
	x.unlink(p)
	x.bytes -= p.cost
	f := p.file
	last := len(f.pieces) - 1
	f.pieces[p.position] = f.pieces[last]
	f.pieces[p.position].position = p.position
	f.pieces[last] = nil
	f.pieces = f.pieces[:last]
	if last == 0 {
		delete(x.files, f.ino)
		x.bytes -= fileOverhead
	}
}

// Holds reports whether the index has any byte of a file.
func (x *Index) Holds(ino uint64) bool { return x.files[ino] != nil }

// Has reports whether the index has all of a file's bytes from one offset up to another. Like Slice
// and Read, it counts as a use of them: a reader asks before it skips reading them ahead.
func (x *Index) Has(ino, from, to uint64) bool {
	return x.visit(ino, from, to, func(extent) {})
}

// Slice returns count bytes of a file without a copy, or nil unless one piece has them all. The
// caller must not change them.
func (x *Index) Slice(ino, offset, count uint64) []byte {
	var only *piece
	several := false
	complete := x.visit(ino, offset, offset+count, func(e extent) {
		several = several || (only != nil && only != e.piece)
		only = e.piece
	})
	if !complete || several || only == nil {
		return nil
	}
	return extent{offset, offset + count, only}.bytes()
}

// Read copies a file's bytes at an offset to data, and reports whether the index has them all.
func (x *Index) Read(ino, offset uint64, data []byte) bool {
	return x.visit(ino, offset, offset+uint64(len(data)), func(e extent) {
		copy(data[e.from-offset:], e.bytes())
	})
}

// visit calls use for the extents of a range, clipped to it, up to the first gap. It reports whether
// there is none.
func (x *Index) visit(ino, from, to uint64, use func(extent)) (complete bool) {
	f := x.files[ino]
	for from < to {
		e, found := f.at(from)
		if !found {
			return false
		}
		e.from, e.to = from, min(e.to, to)
		x.touch(e.piece)
		use(e)
		from = e.to
	}
	return true
}

func (x *Index) touch(p *piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.unlink(p)
	x.link(p)
}

// link makes a piece the newest.
func (x *Index) link(p *piece) {
	p.older, p.newer = x.newest, nil
	if x.newest == nil {
		x.oldest = p
	} else {
		x.newest.newer = p
	}
	x.newest = p
}

func (x *Index) unlink(p *piece) {
	if p.older == nil {
		x.oldest = p.newer
	} else {
		p.older.newer = p.newer
	}
	if p.newer == nil {
		x.newest = p.older
	} else {
		p.newer.older = p.older
	}
}
