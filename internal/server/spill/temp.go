package spill

import (
	"fmt"
	"os"
	"sync"

	"bfsd/internal/base/hole"
	"bfsd/internal/core/tree"
)

// temp is a file that is made by its first write. It has no name, so nothing is left of it when the
// process ends, however that happens. Its methods are safe on any goroutine.
type temp struct {
	dir string

	mu   sync.Mutex
	file *os.File
	end  int64 // a multiple of a page, so that each piece can become a hole
}

func wholePages(bytes int64) int64 { return (bytes + tree.ValueMax - 1) &^ (tree.ValueMax - 1) }

// append writes a piece, and returns where it begins.
func (t *temp) append(b []byte) (at int64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.file == nil {
		if t.file, err = os.CreateTemp(t.dir, ".bfsd-pages-*"); err == nil { // with mode 0600
			err = os.Remove(t.file.Name())
		}
	}
	if err == nil {
		_, err = t.file.WriteAt(b, t.end)
	}
	if err != nil {
		return 0, &WriteError{t.dir, err}
	}
	at, t.end = t.end, t.end+wholePages(int64(len(b)))
	return at, nil
}

// ReadAt reads what append has written.
func (t *temp) ReadAt(b []byte, at int64) (int, error) { return t.file.ReadAt(b, at) }

// extent is a piece of a file.
type extent struct{ at, size int64 }

func (e extent) end() int64 { return e.at + e.size }

// free gives up what append has written.
func (t *temp) free(e extent) {
	if e.size > 0 {
		hole.Punch(t.file, e.at, wholePages(e.size))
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
	return fmt.Sprintf("keeping files that do not fit into memory in a temporary file in %s: %v; all files need space there: free some, or %s", e.dir, e.err, advice)
}

// Unwrap returns the reason.
func (e *WriteError) Unwrap() error { return e.err }
