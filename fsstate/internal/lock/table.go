package lock

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// Table changes locks. Its methods for operations take the time by the clock of locks
// (layout.Super.Last).
type Table struct {
	tree      layout.Part
	state     *inodes.State         // read-only
	lockFiles map[uint64]*fileLocks // by inode number: a cache of what the tree says about files' locks
	page      [fsop.PageSize]byte
}

// NewTable returns the table in its part of a tree.
func NewTable(keys layout.Part, s *inodes.State) *Table { return &Table{tree: keys, state: s} }

// View reads the locks of a state. It does not use the table's cache, so any goroutine may.
type View struct{ inodes.View }

func (table *Table) view() View {
	return View{inodes.View{Reader: table.tree.Reader(), State: table.state}}
}
