package fsop

// DiffPath reads a bounded part of the differences between what one path leads to in two snapshots.
// Without Pairs it finds the path. The caller then descends, by the Names of each result. It is for
// operators and backups.
type DiffPath struct {
	From, To string // as in DiffSnapshots
	Path     string
	Pairs    []Pair
}

// PairsMax bounds DiffPath.Pairs.
const PairsMax = 64

// Pair is the inodes that one path leads to on the two sides; 0 stands for none.
type Pair struct {
	Before, After uint64
	Slot          uint64 // 0, or that of the pair's last PairDiff
}

// DiffPathResult answers DiffPath, and fails as DiffSnapshots does.
type DiffPathResult struct {
	Head
	Before, After FileRef    // without Pairs: what Path leads to
	Pairs         []PairDiff // of at least the first pair
}

// PairDiff is a part of the differences within a Pair.
type PairDiff struct {
	Files []ChangedFile // the pair itself, if it is one inode and has changed
	Names []ChangedName // the entries of directories, except files that nobody has touched
	Slot  uint64        // where to go on; 0: the pair is done
}

// Kind implements Args.
func (*DiffPath) Kind() Kind { return KindDiffPath }

func (a *DiffPath) check() *OpError {
	if err := atMost(PathMax, ENAMETOOLONG, "path of %d bytes", len(a.Path)); err != nil {
		return err
	}
	return atMost(PairsMax, EBADOP, "%d pairs to compare", len(a.Pairs))
}
