package store

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// condemnedName is a file that marks the database as damaged. It is written when damage is found in use.
const condemnedName = "condemned"

func readCondemned(fs vfs.FS, dir string) string {
	const most = 512
	f, err := fs.Open(fs.PathJoin(dir, condemnedName))
	if err != nil {
		return "found while it was in use"
	}
	defer f.Close()
	b := make([]byte, most)
	n, _ := f.Read(b) // only shown to the operator
	return string(b[:n])
}

// faults receives background errors from Pebble and the high-water mark.
type faults struct {
	log      pebbleLog
	fs       vfs.FS
	dir      string
	readOnly bool
	mend     func(error) // Options.Damaged
	gone     atomic.Bool // the directory is: see vital.create

	mu      sync.Mutex
	opening error // the first one before Serve
	serving bool
}

// background handles errors of Pebble's flushes and compactions. Pebble retries failed background writes forever, but a
// replica with a full or broken disk must report it and stop, because it can make no more promises.
func (f *faults) background(err error) {
	if errors.Is(err, pebble.ErrCancelledCompaction) || !f.isServing(err) {
		return // a checkpoint has replaced what was being written; Pebble writes the rest again
	}
	if errors.Is(err, os.ErrNotExist) { // no repair brings a file back, and Pebble would try it for ever
		f.log.Fatalf("a file of %s is gone: %v", f.dir, err)
		return
	}
	if f.mend != nil && damagedFile(err) != "" {
		f.mend(err)
		return
	}
	if pebble.IsCorruptionError(err) && !f.readOnly {
		f.condemn(err)
		f.log.Fatalf("%s is damaged: %v; start the replica again: it sets its store aside and fetches everything from the others", f.dir, err)
	}
	f.write(err)
}

// corruption handles Pebble's report of a damaged file.
func (f *faults) corruption(info pebble.DataCorruptionInfo) {
	var err error = &os.PathError{Op: "read", Path: info.Path, Err: pebble.ErrCorruption}
	if errors.Is(info.Details, os.ErrNotExist) {
		err = fmt.Errorf("%w: %w", err, os.ErrNotExist)
	}
	f.background(err)
}

// isServing reports whether an error is fatal at once. Before Serve, damage is stored for Serve to return. Write errors
// are fatal even then, because Pebble's Open waits for its own flush.
func (f *faults) isServing(err error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.serving || !pebble.IsCorruptionError(err) && !isRead(err) {
		return true
	}
	if f.opening == nil {
		f.opening = err
	}
	return false
}

// isRead reports whether an error comes from reading a file.
func isRead(err error) bool {
	var e *os.PathError
	return errors.As(err, &e) && e.Op == "read"
}

// write handles a failed write of a file.
func (f *faults) write(err error) { f.log.Fatalf("writing %s: %v", f.dir, err) }

// condemn marks the database as damaged for the next start, which may not read the damaged part itself.
func (f *faults) condemn(why error) {
	if err := writeFile(f.fs, f.fs.PathJoin(f.dir, condemnedName), []byte(why.Error())); err != nil {
		f.log.Errorf("marking %s as damaged for the next start: %v", f.dir, err)
	}
}
