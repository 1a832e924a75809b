package store

import (
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// strictLogs is a file system on which only its trailer ends a log file cleanly.
//
// Pebble relies on a sync of each log file before the next begins, and so accepts a file that is empty or ends between two records.
// With durability os such a file may have lost a checkpoint, on which those in the next file build. Here a stray byte follows each
// file. Pebble never reads that byte behind a trailer, and ignores it in the newest file. Any other file is torn (isTorn).
type strictLogs struct{ vfs.FS }

func (fs strictLogs) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return strictLog{f, io.MultiReader(f, strings.NewReader("\xff"))}, nil
}

// Unwrap implements vfs.FS.
func (fs strictLogs) Unwrap() vfs.FS { return fs.FS }

type strictLog struct {
	vfs.File
	content io.Reader
}

func (f strictLog) Read(p []byte) (int, error) { return f.content.Read(p) }
