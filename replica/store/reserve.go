package store

import "github.com/cockroachdb/pebble/v2/vfs"

// frugal is a file system whose log files reserve little unused space. Pebble preallocates each log at its full size,
// here 70 MiB, and keeps several: four replicas took 283 MB for an empty file system, and 2.3 GB for one of 33 MB.
func frugal(fs vfs.FS) vfs.FS {
	return &logFiles{fs, func(f vfs.File) vfs.File {
		r := &reservingFile{File: f}
		if info, err := f.Stat(); err == nil { // Pebble uses old logs again
			r.size = info.Size()
		}
		return r
	}}
}

// reserveStep is how much space a log reserves at a time, so that most syncs need not wait for block allocation.
const reserveStep = 4 << 20

// reservingFile reserves space in steps, up to the requested total. It has a single, appending writer.
type reservingFile struct {
	vfs.File
	written, reserved, asked int64
	size                     int64 // of the file, all of it written before
	synced, smallSince       int64 // written at the last sync, and at the last large one
}

func (f *reservingFile) Preallocate(offset, length int64) error {
	f.asked = max(f.asked, offset+length)
	return nil
}

func (f *reservingFile) Write(p []byte) (int, error) {
	for f.reserved < min(f.written+int64(len(p)), f.asked) {
		step := min(reserveStep, f.asked-f.reserved)
		_ = f.File.Preallocate(f.reserved, step) // reservation is optional
		f.reserved += step
	}
	n, err := f.File.Write(p)
	f.written += int64(n)
	return n, err
}

// ahead is what a log gets behind its records.
var ahead [64 << 10]byte

// aheadLeast is what it gets until small syncs in a row have filled so many bytes. A sync of that
// size is large: it gains nothing from the zeros, and its bytes would reach the disk twice.
const aheadLeast = 16 << 10

// SyncData implements vfs.File. If a file has grown or has new blocks, a sync also stores these, and takes up to three times as long:
// ext4 commits its journal. So the log grows for many records at a time, by zeros, which Pebble takes for its end.
func (f *reservingFile) SyncData() error {
	if f.written-f.synced >= aheadLeast {
		f.smallSince = f.written
	}
	f.synced = f.written
	if f.written > f.size {
		zeros := ahead[:]
		if f.written-f.smallSince < aheadLeast {
			zeros = ahead[:aheadLeast]
		}
		_, _ = f.WriteAt(zeros, f.written) // growing is optional, too
		f.size = f.written + int64(len(zeros))
	}
	return f.File.SyncData()
}
