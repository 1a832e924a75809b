package fsop

import "math"

// LevelAppend is the level from which a Write may have the offset AtEnd. Earlier ones answer
// EFBIG. Other clients' caches are not concerned: they are recalled as for any Write.
const LevelAppend FeatureLevel = 11

// AtEnd as the Offset of a Write stands for the size that the file has when the Write executes. The
// result has that size in Wcc.Before.
const AtEnd = math.MaxUint64

// FixedOffset returns the Offset of a Write for a protocol without appends, such as NFS. It is never
// AtEnd, and an offset that is too large stays so.
func FixedOffset(offset uint64) uint64 { return min(offset, AtEnd-1) }
