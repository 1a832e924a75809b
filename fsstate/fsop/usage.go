package fsop

// SumUsage reads how much space a bounded number of inodes take, live and in snapshots. It is for
// operators, who find the paths with ListNames.
//
// All bytes of an inode count for one directory and one owner: the present ones, or those in the
// newest snapshot that has it. A directory counts for itself, a hard-linked file for the oldest of
// its directories, and what only deleted snapshots had for the root.
type SumUsage struct {
	After uint64 // an inode number: 0, or the last result's
}

// SumUsageResult answers SumUsage.
type SumUsageResult struct {
	Head
	Sums  []UsageSum
	Dirs  []UsageDir // those among the inodes
	After uint64
	Last  uint64 // the highest inode number; only in the first part, so that new files change no other
	Done  bool
}

// Usage is the space that some inodes take.
type Usage struct {
	Files, Live uint64 // inodes and their bytes, as quotas count them
	Held        uint64 // bytes that only snapshots have
}

// Plus returns the sum of two.
func (u Usage) Plus(o Usage) Usage { return Usage{u.Files + o.Files, u.Live + o.Live, u.Held + o.Held} }

// UsageKey is an owner in a directory, without its subdirectories.
type UsageKey struct {
	Dir uint64
	UID uint32
}

// UsageSum is what one part of a SumUsage has found for a key.
type UsageSum struct {
	Key   UsageKey
	Usage Usage
}

// UsageDir says where a directory is, or last was. The root is its own parent.
type UsageDir struct {
	Ino, Parent uint64
	Snapshot    string // in which Parent has its name; "": the live files
}

// Kind implements Args.
func (*SumUsage) Kind() Kind { return KindSumUsage }
