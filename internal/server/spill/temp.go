package spill

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"

	"bfsd/internal/base/hole"
	"bfsd/internal/base/tree"
)

// temp is a file that is made by its first write. It has no name, so nothing is left of it when the
// process ends, however that happens. Its methods are safe on any goroutine.
type temp struct {
	dir      string
	borrowed bool // dir is a Place.Input

	mu   sync.Mutex
	file *os.File
	end  int64 // a multiple of a page, so that each piece can become a hole
}

func wholePages(bytes int64) int64 { return (bytes + tree.ValueMax - 1) &^ (tree.ValueMax - 1) }

// append writes a piece, and returns where it begins.
func (t *temp) append(b []byte) (at int64, _ *WriteError) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.borrowed && !canSpare(t.dir, len(b)) {
		return 0, &WriteError{t.dir, syscall.ENOSPC}
	}
	if err := t.create(); err != nil {
		return 0, &WriteError{t.dir, err}
	}
	if _, err := t.file.WriteAt(b, t.end); err != nil {
		_ = t.file.Truncate(t.end) // a part of the piece only keeps the disk full
		return 0, &WriteError{t.dir, err}
	}
	at, t.end = t.end, t.end+wholePages(int64(len(b)))
	return at, nil
}

// create makes the file, unless it exists. Where a file needs a name, as on NFS, it has one for a
// moment.
func (t *temp) create() (err error) {
	if t.file != nil {
		return nil
	}
	t.file, err = createUnnamed(t.dir)
	if err == nil || t.borrowed {
		return err
	}
	t.file, err = os.CreateTemp(t.dir, ".bfsd-pages-*") // with mode 0600
	if err != nil {
		return err
	}
	return os.Remove(t.file.Name())
}

// ReadAt reads what append has written.
func (t *temp) ReadAt(b []byte, at int64) (int, error) { return t.file.ReadAt(b, at) }

// extent is a piece of a file.
type extent struct{ at, size int64 }

func (e extent) end() int64 { return e.at + e.size }

// free gives up a part of what append has written.
func (t *temp) free(e extent) {
	if e.size > 0 {
		hole.Punch(t.file, e.at, e.size)
	}
}

func (t *temp) close() error {
	if t == nil || t.file == nil {
		return nil
	}
	return t.file.Close()
}

// WriteError says that a temporary file cannot be written.
type WriteError struct {
	dir string
	err error
}

func (e *WriteError) Error() string {
	advice := "choose another place for the output"
	if e.dir == os.TempDir() {
		advice = "name another directory in the environment variable TMPDIR"
	}
	return fmt.Sprintf("keeping a temporary copy of the files in %s; free some space there, or %s", e.reason(), advice)
}

// reason names the directory and the cause. The path of the file would mean nothing to the user.
func (e *WriteError) reason() string {
	cause := e.err
	if failed, ok := errors.AsType[*fs.PathError](cause); ok {
		cause = failed.Err
	}
	return fmt.Sprintf("%s: %v", e.dir, cause)
}

// Unwrap returns the reason.
func (e *WriteError) Unwrap() error { return e.err }
