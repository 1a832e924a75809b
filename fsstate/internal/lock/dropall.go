package lock

import "bfsd/internal/base/tree"

// DropAll removes the locks, requests and reservations on all files: RecordsMax at most. It is for
// a renewal of handles, after which no client could release them.
func (table *Table) DropAll() {
	var files []uint64
	last := tree.Key{Hi: lockFiles | lockLowMask, Lo: ^uint64(0)}
	table.view().Keys(tree.Key{Hi: lockFiles}, last, func(k tree.Key) bool {
		ino := k.Hi & lockLowMask
		if len(files) == 0 || files[len(files)-1] != ino {
			files = append(files, ino)
		}
		return true
	})
	for _, ino := range files {
		table.DropFile(ino, false)
	}
}
