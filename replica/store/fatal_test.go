package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/kit"
)

// A disk may fill up at the moment when Pebble begins another log file. Pebble panics then; the replica must name the
// fault, as at any other moment.
func TestADiskThatIsFullForTheNextLogFileIsReported(t *testing.T) {
	var full atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if creates := op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpReuseForWrite; creates && full.Load() && strings.HasSuffix(op.Path, ".log") {
			return &os.PathError{Op: "open", Path: op.Path, Err: syscall.ENOSPC}
		}
		return nil
	}))
	fault := make(chan error, 1)
	s, err := Open(Options{Dir: "store", Durability: Disk, FS: fs, Fatal: func(err error) {
		fault <- err
		select {} // a process would end
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	go func() {
		for range 1000 { // more than one log file holds
			if err := errors.Join(s.Append(1, make([]byte, 64<<10)), flush(s)); err != nil {
				fault <- err
				return
			}
		}
		fault <- nil
	}()
	if err := <-fault; !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full disk is reported as %v", err)
	} else if what, _ := Explain(err); what != "full disk" {
		t.Errorf("a full disk is explained as %q", what)
	}
}

// After a failed write nothing becomes durable, so the store must not claim that it did.
func TestNothingChangesAfterAFailedWrite(t *testing.T) {
	var full atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && full.Load() {
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
		}
		return nil
	}))
	s := mustOpen(t, Options{Dir: "store", Durability: Disk, FS: fs, Fatal: func(error) {}})
	defer s.Close()
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	if err := errors.Join(s.Append(1, []byte("vote")), flush(s)); err == nil {
		t.Fatal("a full disk took a record")
	}
	if err := s.Settle(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("clearing a doubt after a failed write: %v, want the reason", err)
	}
	if err := s.Require(2); err == nil || s.Required() != 0 {
		t.Errorf("requiring a level after a failed write: %v, and the store requires level %d", err, s.Required())
	}
}

// Pebble repeats a failed flush without a pause, and whoever waits for it could never close the store.
func TestAFlushEndsAfterTheStoreHasGone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	var told atomic.Int32
	s, err := Open(Options{Dir: dir, Durability: Disk, Fatal: func(err error) {
		if told.Add(1) == 1000 {
			panic(err)
		}
	}})
	kit.Must(t, err)
	kit.Must(t, s.Serve(), s.Append(1, []byte("vote")), flush(s), os.Rename(dir, dir+".moved"))
	_ = s.db.Flush()
	if err := s.Settle(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a change of a store that is gone: %v", err)
	}
	_ = s.Close()
	s, err = Open(Options{Dir: dir + ".moved", Durability: Disk})
	kit.Must(t, err)
	defer s.Close()
	if log, err := s.Records(); len(log) != 1 {
		t.Errorf("in its new place the store has %d records: %v", len(log), err)
	}
}

// No repair brings a deleted table back, so Pebble would try it for ever.
func TestADeletedTableStopsTheReplica(t *testing.T) {
	var deleted, stopped atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpOpen && deleted.Load() && strings.HasSuffix(op.Path, ".sst") {
			return &os.PathError{Op: "open", Path: op.Path, Err: syscall.ENOENT}
		}
		return nil
	}))
	s, err := Open(Options{Dir: "store", Durability: Disk, FS: fs, Damaged: func(error) {}, Fatal: func(error) { stopped.Store(true) }})
	kit.Must(t, err)
	defer s.Close()
	kit.Must(t, s.Serve(), s.Append(1, []byte("vote")), flush(s))
	deleted.Store(true)
	kit.Must(t, s.db.Flush())
	if _, err := s.Records(); err == nil || !stopped.Load() {
		t.Errorf("reading it: %v; the replica stops: %t", err, stopped.Load())
	}
}
