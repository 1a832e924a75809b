package pieces

import (
	"slices"
	"sort"
)

const (
	// windowBytes divides a file into windows, so that a change moves only the extents of one.
	windowBytes = 1 << 20
	// fileOverhead is the memory of a file without its pieces, in bytes.
	fileOverhead = 512
)

// file has the extents of one inode.
type file struct {
	ino     uint64
	windows map[uint64][]extent // by offset / windowBytes; each is sorted, and none is empty
	pieces  []*piece            // in any order
}

// extent is a range of a file whose bytes a piece has. Those in a file do not overlap, are not
// empty, and lie within one window.
type extent struct {
	from, to uint64
	piece    *piece
}

func (e extent) bytes() []byte {
	from, to := e.from-e.piece.from, e.to-e.piece.from
	return e.piece.data[from:to:to]
}

// firstAfter returns the index of the first extent that ends after an offset.
func firstAfter(window []extent, offset uint64) int {
	return sort.Search(len(window), func(i int) bool { return window[i].to > offset })
}

// at returns the extent with the byte at an offset. f may be nil.
func (f *file) at(offset uint64) (_ extent, found bool) {
	if f == nil {
		return extent{}, false
	}
	window := f.windows[offset/windowBytes]
	i := firstAfter(window, offset)
	if i == len(window) || window[i].from > offset {
		return extent{}, false
	}
	return window[i], true
}

// insert adds a range that overlaps no extent, and may span windows.
func (f *file) insert(e extent) {
	for e.from < e.to {
		number := e.from / windowBytes
		part := extent{e.from, min(e.to, (number+1)*windowBytes), e.piece}
		window := f.windows[number]
		f.windows[number] = slices.Insert(window, firstAfter(window, part.from), part)
		e.piece.extents++
		e.from = part.to
	}
}

// cut takes a range out of the extents, and calls unused for each piece that loses its last one.
func (f *file) cut(from, to uint64, unused func(*piece)) {
	for from < to {
		number := from / windowBytes
		end := min(to, (number+1)*windowBytes)
		f.cutWindow(number, from, end, unused)
		from = end
	}
}

func (f *file) cutWindow(number, from, to uint64, unused func(*piece)) {
	window := f.windows[number]
	first := firstAfter(window, from)
	end := first
	for end < len(window) && window[end].from < to {
		end++
	}
	if first == end {
		return
	}
	rest := make([]extent, 0, 2)
	if e := window[first]; e.from < from {
		rest = append(rest, extent{e.from, from, e.piece})
	}
	if e := window[end-1]; e.to > to {
		rest = append(rest, extent{to, e.to, e.piece})
	}
	for _, e := range rest {
		e.piece.extents++
	}
	for _, e := range window[first:end] {
		e.piece.extents--
		if e.piece.extents == 0 {
			unused(e.piece)
		}
	}
	f.set(number, slices.Replace(window, first, end, rest...))
}

// remove takes out all extents of a piece.
func (f *file) remove(p *piece) {
	last := (p.from + uint64(len(p.data)) - 1) / windowBytes
	for number := p.from / windowBytes; number <= last; number++ {
		f.set(number, slices.DeleteFunc(f.windows[number], func(e extent) bool { return e.piece == p }))
	}
}

// set replaces a window, and frees memory that it no longer needs.
func (f *file) set(number uint64, window []extent) {
	switch {
	case len(window) == 0:
		delete(f.windows, number)
	case len(window) < cap(window)/4:
		f.windows[number] = slices.Clone(window)
	default:
		f.windows[number] = window
	}
}
