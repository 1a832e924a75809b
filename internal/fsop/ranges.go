package fsop

// CopyMax bounds the data that one CopyRange copies, in bytes. Holes do not count.
const CopyMax = 4 << 20

// Seek finds the next data or hole from Offset on, as lseek(2) does. It fails with ENXIO at or
// beyond the end of the file, and if no data follow. A long search takes several steps (Op.Rest).
type Seek struct {
	Object Handle
	Offset uint64
	Hole   bool
}

// SeekResult answers Seek. With EAGAIN, Offset is where the search goes on.
type SeekResult struct {
	Head
	Offset uint64
	EOF    bool // Offset is the size of the file
}

// Allocate makes a file reach to the end of a range, if there is space for the range. It may take
// several steps (Op.Rest).
type Allocate struct {
	Object         Handle
	Offset, Length uint64
}

// Deallocate turns a range of a file into a hole, and keeps the size. It may take several steps
// (Op.Rest).
type Deallocate struct {
	Object         Handle
	Offset, Length uint64
}

// CopyRange copies the beginning of a range, with its holes: at least one byte, and CopyMax of data
// at most. A Length of 0 reaches to the end of From. A range beyond that end is cut there.
type CopyRange struct {
	To, From             Handle
	ToOffset, FromOffset uint64
	Length               uint64
}

// RangeResult answers Allocate, Deallocate and CopyRange.
type RangeResult struct {
	Head
	Wcc   Wcc
	Count uint64 // the bytes at the beginning of the range that this step has dealt with
}

// Kind implements Args.
func (*Seek) Kind() Kind { return KindSeek }

// Kind implements Args.
func (*Allocate) Kind() Kind { return KindAllocate }

// Kind implements Args.
func (*Deallocate) Kind() Kind { return KindDeallocate }

// Kind implements Args.
func (*CopyRange) Kind() Kind { return KindCopyRange }
