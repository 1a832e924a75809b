package inodes

import (
	"bytes"
	"encoding/binary"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// Linux replaces an open file with two calls. It renames the file to ".nfs…", and then the source to
// the vacated name. If the second call fails, it does not undo the first, and removes the file when
// it is closed. The first call must always work, because the removal of an open file looks the same.
// So the state lists the latest vacated names, and the second call needs no more space than the
// replacement of a closed file.
//
// The list is one pair, oldest first. An entry serves one rename. It need not expire: each such
// rename follows a file's move to ".nfs…", so it cannot be repeated more often than a removal.

const (
	vacatedLen = 2 * 8 // the directory's inode number, and the name's hash
	vacatedMax = 128   // how many open files may be removed between the two calls
)

func (v View) vacatedEntry(dir uint64, name string) (entry [vacatedLen]byte) {
	binary.BigEndian.PutUint64(entry[:], dir)
	binary.BigEndian.PutUint64(entry[8:], layout.EntrySlot(&v.State.Seed, name))
	return entry
}

// vacatedWithout returns a copy of the list without an entry.
func (v View) vacatedWithout(entry [vacatedLen]byte) []byte {
	list, _ := v.Get(layout.VacatedKey)
	rest := make([]byte, 0, len(list)+vacatedLen)
	for e := range slices.Chunk(list, vacatedLen) {
		if !bytes.Equal(e, entry[:]) {
			rest = append(rest, e...)
		}
	}
	return rest
}

// IsVacated reports whether a directory has lately lost a name by a rename to ".nfs…".
func (v View) IsVacated(dir uint64, name string) bool {
	list, ok := v.Get(layout.VacatedKey)
	if !ok {
		return false
	}
	entry := v.vacatedEntry(dir, name)
	for e := range slices.Chunk(list, vacatedLen) {
		if bytes.Equal(e, entry[:]) {
			return true
		}
	}
	return false
}

// NoteVacated lists a name whose file has been renamed to ".nfs…".
func (t *Table) NoteVacated(dir uint64, name string) {
	if t.State.FeatureLevel < fsop.LevelReplace {
		return
	}
	entry := t.View().vacatedEntry(dir, name)
	list := t.View().vacatedWithout(entry)
	list = append(list, entry[:]...)
	t.tree.Put(layout.VacatedKey, list[max(0, len(list)-vacatedMax*vacatedLen):])
}

// ForgetVacated takes a name off the list.
func (t *Table) ForgetVacated(dir uint64, name string) {
	list := t.View().vacatedWithout(t.View().vacatedEntry(dir, name))
	if len(list) == 0 {
		t.tree.Delete(layout.VacatedKey)
		return
	}
	t.tree.Put(layout.VacatedKey, list)
}
