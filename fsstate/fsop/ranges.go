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

// LevelReserve is the level from which Allocate reserves space. Before, it only checks for it.
const LevelReserve FeatureLevel = 5

// Allocate makes a file reach to the end of a range, and reserves space for the holes in the range.
// Seek still finds them. It may take several steps (Op.Rest).
type Allocate struct {
	Object         Handle
	Offset, Length uint64
}

// Deallocate turns a range of a file into a hole without reserved space, and keeps the size. It may
// take several steps (Op.Rest).
type Deallocate struct {
	Object         Handle
	Offset, Length uint64
}

// CopyRange copies the beginning of a range, with its holes: at least one byte, and CopyMax of data
// at most. A Length of 0 reaches to the end of From. A range beyond that end is cut there, so
// from the end on nothing is copied. Ranges that overlap in one file fail with EINVAL.
type CopyRange struct {
	To, From             Handle
	ToOffset, FromOffset uint64
	Length               uint64
}

// RangeResult answers Allocate, Deallocate and CopyRange.
type RangeResult struct {
	Head
	Wcc   Wcc
	Count uint64 // the bytes at the beginning of the range that are done; 0 unless the status is OK
}

// Kind implements Args.
func (*Seek) Kind() Kind { return KindSeek }

// Kind implements Args.
func (*Allocate) Kind() Kind { return KindAllocate }

// Kind implements Args.
func (*Deallocate) Kind() Kind { return KindDeallocate }

// Kind implements Args.
func (*CopyRange) Kind() Kind { return KindCopyRange }

// checkRange verifies a range as fallocate(2) does.
func checkRange(offset, length uint64) *OpError {
	if length == 0 {
		return refuse(EINVAL, "empty range")
	}
	if offset > SizeMax || length > SizeMax-offset {
		return refuse(EFBIG, "range of %d bytes at %d ends beyond the largest file", length, offset)
	}
	return nil
}
