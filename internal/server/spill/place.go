package spill

import (
	"cmp"
	"os"

	"bfsd/internal/cluster/sizing"
)

// Place says where temporary files may lie. Pages go to Dir. Each table of the index goes to the
// first of Output, Input and $TMPDIR that has space for it. $TMPDIR comes last, because it is often
// small, or in memory.
type Place struct {
	// Output is the directory in which the command writes its result; "" if there is none.
	Output string
	// Input is the directory of the store, mirror or archive that the command only reads; "" if
	// there is none. No name appears in it, its times stay, and inputReserve stays free.
	Input string
	// Warn, unless nil, is told once that the index stays in memory. Any goroutine may call it.
	Warn func(reason string)
}

// inputReserve is left to the replica or mirror that may be running on the disk of Place.Input.
const inputReserve = 256 << 20

// Dir returns the directory for the temporary copy of pages.
func (p Place) Dir() string { return cmp.Or(p.Output, os.TempDir()) }

// indexFiles returns the temporary files for the index, the best one first.
func (p Place) indexFiles() (files []*temp) {
	if p.Output != "" {
		files = append(files, &temp{dir: p.Output})
	}
	if p.Input != "" {
		files = append(files, &temp{dir: p.Input, borrowed: true})
	}
	return append(files, &temp{dir: os.TempDir()})
}

// canSpare reports whether the disk of an input has so many bytes beyond its reserve.
func canSpare(dir string, bytes int) bool {
	free, err := sizing.FreeSpace(dir)
	return err == nil && free >= inputReserve+uint64(bytes)
}
