package store

import (
	"errors"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// vital is Pebble's way to write files. Every failed write ends the replica (Options.Fatal), and does so before Pebble
// hears of it: if the log fails while Pebble begins another log file, Pebble ends the process with "unlock of unlocked
// mutex", and nobody learns that the disk is full. Fatal returns only if the store is about to be closed. Then nothing
// that it writes matters any more, so Pebble need not know.
type vital struct {
	vfs.FS
	faults *faults // a pointer, because Pebble compares file systems
}

func (v vital) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return v.create(func() (vfs.File, error) { return v.FS.Create(name, c) })
}

func (v vital) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return v.create(func() (vfs.File, error) { return v.FS.ReuseForWrite(old, name, c) })
}

func (v vital) create(try func() (vfs.File, error)) (vfs.File, error) {
	f, err := try()
	if err != nil {
		v.faults.write(err)
		f, err = try()
	}
	if errors.Is(err, os.ErrNotExist) { // Pebble would panic, or repeat its flush for ever
		v.faults.gone.Store(true)
		f, err = vfs.NewMem().Create("discarded", vfs.WriteCategoryUnspecified)
	}
	if err != nil {
		return nil, err
	}
	return vitalFile{f, v.faults}, nil
}

// Unwrap implements vfs.FS.
func (v vital) Unwrap() vfs.FS { return v.FS }

type vitalFile struct {
	vfs.File
	faults *faults
}

func (f vitalFile) Write(b []byte) (int, error) {
	if f.faults.gone.Load() { // a manifest that was only moved must name no discarded table
		return len(b), nil
	}
	_, err := f.File.Write(b)
	return len(b), f.report(err)
}

func (f vitalFile) Sync() error     { return f.report(f.File.Sync()) }
func (f vitalFile) SyncData() error { return f.report(f.File.SyncData()) }
func (f vitalFile) Close() error    { return f.report(f.File.Close()) }

func (f vitalFile) SyncTo(length int64) (full bool, err error) {
	full, err = f.File.SyncTo(length)
	return full, f.report(err)
}

// report passes a failure to the replica instead of Pebble.
func (f vitalFile) report(err error) error {
	if err != nil {
		f.faults.write(err)
	}
	return nil
}
