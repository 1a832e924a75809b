package spill

import (
	"os"

	"golang.org/x/sys/unix"
)

// createUnnamed makes a file on the disk of a directory, without changing that directory. O_EXCL
// keeps it from ever getting a name.
func createUnnamed(dir string) (*os.File, error) {
	return os.OpenFile(dir, unix.O_TMPFILE|os.O_EXCL|os.O_RDWR, 0o600)
}
