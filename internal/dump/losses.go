package dump

import (
	"fmt"
	"path"

	"bfsd/fsstate"
	"bfsd/internal/terminal"
	"bfsd/internal/tree"
)

// losses counts the bytes in a stopped replica's bad blocks, by the first half of their keys. For
// a live file that is its inode number.
type losses map[uint64]uint64

func (l losses) add(key []byte) { l[tree.ParseKey(key).Hi] += fsstate.PageSize }

// report tells each name of the damaged files, and returns the sum of all losses.
func (l losses) report(s *fsstate.Snapshot, tell func(string)) (total uint64, err error) {
	if len(l) == 0 {
		return 0, nil
	}
	var names []string
	named, others := map[uint64]bool{}, uint64(0)
	err = s.Walk(0, func(o *fsstate.Object) error {
		if names = append(names[:o.Depth], o.Name); l[o.Ino] > 0 {
			named[o.Ino] = true
			tell(fmt.Sprintf("DAMAGED: %s of %q", terminal.Size(l[o.Ino]), "/"+path.Join(names...)))
		}
		return nil
	})
	for owner, bytes := range l {
		if total += bytes; !named[owner] {
			others += bytes
		}
	}
	if others > 0 {
		tell(fmt.Sprintf("DAMAGED: %s of snapshots, removed files or the cluster's own records", terminal.Size(others)))
	}
	tell("WARNING: files that were copied or restored since the replica's last checkpoint may have these zeros, too. No root proves the other files: they may be of two moments if the replica stopped during a state transfer")
	return total, err
}
