package backup

import (
	"fmt"
	"strconv"
	"strings"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
)

// BusyBox's tar knows no format for sparse files. So a file's holes are written as zeros, with its
// map in a pax comment, from which Read learns the pages that are not stored.
//
// Any user can make a hole of terabytes, so the zeros of an archive have a budget. A file may use
// half of what is left, which keeps some for the small holes after it. Any other file is sparse in
// GNU tar's format 1.0, which BusyBox is made to refuse (busybox.go).
const (
	zerosBase     = 128 << 20 // bytes of the budget
	zerosShare    = 16        // and one in so many bytes of the state
	filledRunsMax = 4096      // the comment fits into extendedMax beside the largest xattrs
)

// run is a stored piece of a file.
type run struct{ offset, size uint64 }

// whole reports whether a file of the given size has no holes, at its end neither.
func whole(runs []run, size uint64) bool {
	return len(runs) == 0 && size == 0 || len(runs) == 1 && runs[0] == run{0, size}
}

// encodeMap encodes a sparse file's map: the number of pieces, then the offset and size of each, one decimal number a
// line. If the file ends with a hole, an empty piece marks its end.
func encodeMap(runs []run, size uint64) []byte {
	if k := len(runs) - 1; k < 0 || runs[k].offset+runs[k].size != size {
		runs = append(runs, run{size, 0})
	}
	b := fmt.Appendln(nil, len(runs))
	for _, r := range runs {
		b = fmt.Appendf(b, "%d\n%d\n", r.offset, r.size)
	}
	return b
}

// readMap reads a file's map, whose text has at most size bytes. It accepts only the exact output of
// encodeMap, and returns the pieces with the sum of their sizes.
func (a *reader) readMap(o *fsstate.Object, size uint64, number func() uint64) (runs []run, stored uint64) {
	bad := func(what string) { a.fail(damaged("the map of file %d %s", o.Ino, what)) }
	count := number()
	const shortest = len("0\n0\n")
	if count == 0 || count > size/uint64(shortest) {
		bad("claims more pieces than there can be")
	}
	var end uint64 // of the pieces so far
	for i := uint64(0); i < count && a.err == nil; i++ {
		r := run{offset: number(), size: number()}
		switch {
		case r.offset > o.Size || r.size > o.Size-r.offset || i > 0 && r.offset <= end || r.size == 0 && i < count-1:
			bad("is out of order")
		case r.size > 0 && (r.offset%fsop.PageSize != 0 || r.size%fsop.PageSize != 0 && r.offset+r.size != o.Size):
			bad("has a piece that is not made of pages")
		}
		end = r.offset + r.size
		stored += r.size
		runs = append(runs, r)
	}
	if end != o.Size || whole(runs, o.Size) {
		bad("is not that of a file with holes")
	}
	return runs, stored
}

// sparseFile reads the data of an entry of the given size: the map, and then the pieces.
func (a *reader) sparseFile(o *fsstate.Object, size uint64) {
	start := a.read
	runs, stored := a.readMap(o, size, a.number)
	a.padding()
	if mapSize := a.read - start; mapSize+stored != size {
		a.fail(damaged("the map of file %d covers %d bytes, but its entry has %d", o.Ino, stored, size-min(size, mapSize)))
	}
	for _, r := range runs {
		a.pages(o.Ino, r)
	}
}

// filledFile reads the data of a file whose holes are zeros. text is its map.
func (a *reader) filledFile(o *fsstate.Object, text string) {
	runs, _ := a.readMap(o, uint64(len(text)), func() uint64 {
		var line string
		line, text, _ = strings.Cut(text, "\n")
		return a.parseNumber(line)
	})
	if text != "" {
		a.fail(damaged("the map of file %d is too long", o.Ino))
	}
	var end uint64
	for _, r := range runs {
		a.zeros(r.offset-end, "there are data in a hole")
		a.pages(o.Ino, r)
		end = r.offset + r.size
	}
}

// number reads a decimal number on a line.
func (a *reader) number() uint64 {
	const longest = len("18446744073709551615")
	var line []byte
	for c := a.full(a.page[:1]); a.err == nil && c[0] != '\n'; a.full(c) {
		if line = append(line, c...); len(line) > longest {
			a.fail(damaged("a number of more than %d digits in the map of a file with holes", longest))
		}
	}
	return a.parseNumber(string(line))
}

func (a *reader) parseNumber(line string) uint64 {
	n, err := strconv.ParseUint(line, 10, 64)
	if err != nil || strconv.FormatUint(n, 10) != line {
		a.fail(damaged("%s instead of a number in the map of a file with holes", terminal.Quote(fmt.Sprintf("%.24s", line))))
	}
	return n
}
