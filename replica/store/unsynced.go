package store

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
)

// unsynced is the file system of durability os: Sync does nothing for log files. Pebble acknowledges an unsynced commit before
// its log writer has passed the bytes to the operating system, so kill -9 would lose them. Pebble is therefore asked to sync,
// which waits for the write, and the sync itself is skipped.
//
// All other files are synced, which no call waits for. So a power cut costs the end of the log, and not the whole store.
func unsynced(fs vfs.FS) vfs.FS {
	return &logFiles{fs, func(f vfs.File) vfs.File { return unsyncedFile{f} }}
}

// logFiles is a file system that wraps the files of the log.
type logFiles struct {
	vfs.FS
	wrap func(vfs.File) vfs.File
}

func (l *logFiles) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return l.opened(name)(l.FS.Create(name, c))
}

func (l *logFiles) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return l.opened(name)(l.FS.ReuseForWrite(old, name, c))
}

// Unwrap implements vfs.FS.
func (l *logFiles) Unwrap() vfs.FS { return l.FS }

func (l *logFiles) opened(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err != nil || !strings.HasSuffix(name, ".log") {
			return f, err
		}
		return l.wrap(f), nil
	}
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error                { return nil }
func (unsyncedFile) SyncData() error            { return nil }
func (unsyncedFile) SyncTo(int64) (bool, error) { return true, nil }

const tornName = "torn-" // and a number

// isTorn reports whether Pebble has refused a log file with a hole. It believes that the file was synced, but a power cut
// may leave any of its blocks.
func isTorn(err error) bool {
	return errors.Is(err, record.ErrInvalidChunk) || errors.Is(err, record.ErrZeroedChunk) || errors.Is(err, record.ErrUnexpectedEOF)
}

// dropLastLog hides the newest log file from Pebble, and reports whether there was one. The replica is in doubt then.
// The file stays as the nth torn one until the next power cut, because its other blocks may have the only copy of a change.
func (s *Store) dropLastLog(n int) (dropped bool, err error) {
	logs, err := wal.Scan(wal.Dir{FS: s.fs, Dirname: s.dir})
	if err != nil {
		return false, fmt.Errorf("looking for log files: %w", err)
	}
	if len(logs) == 0 {
		return false, nil
	}
	_, last := logs[len(logs)-1].SegmentLocation(0)
	return true, rename(s.fs, last, s.fs.PathJoin(s.dir, fmt.Sprint(tornName, n)))
}
