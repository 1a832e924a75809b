package spill

import (
	"fmt"
	"io"
	"path"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tables is a file system in memory that moves each finished table of a database to a temporary
// file. A table for which no file has space stays in memory: Pebble would retry a failed write for
// ever, and a check must work on a machine whose disks are all full.
type tables struct {
	vfs.FS
	files []*temp // the best one first

	mu    sync.Mutex
	moved map[string]piece
	warn  func(reason string) // nil once it was called
}

// piece is the place of a table.
type piece struct {
	file *temp
	extent
}

// move writes a table to the first file that has space for it.
func (t *tables) move(name string, table []byte) (moved bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var reasons []string
	for _, file := range t.files {
		at, err := file.append(table)
		if err == nil {
			t.moved[name] = piece{file, extent{at, int64(len(table))}}
			return true
		}
		reasons = append(reasons, err.reason())
	}
	if t.warn != nil {
		t.warn(fmt.Sprintf("WARNING: the temporary index stays in memory, where it takes about 2 %% of the size of the files, because no disk has space for it (%s); "+
			"to avoid that, name another directory in the environment variable TMPDIR", strings.Join(reasons, "; ")))
		t.warn = nil
	}
	return false
}

// Create implements vfs.FS.
func (t *tables) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := t.FS.Create(name, category)
	if err != nil || path.Ext(name) != ".sst" {
		return f, err
	}
	return &newTable{File: f, in: t, name: name}, nil
}

// Open implements vfs.FS.
func (t *tables) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := t.FS.Open(name, opts...)
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, ok := t.moved[name]; ok && err == nil {
		return movedTable{f, io.NewSectionReader(e.file, e.at, e.size)}, nil
	}
	return f, err
}

// Remove implements vfs.FS.
func (t *tables) Remove(name string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, ok := t.moved[name]; ok {
		e.file.free(extent{e.at, wholePages(e.size)})
		delete(t.moved, name)
	}
	return t.FS.Remove(name)
}

// newTable is a table that is being written.
type newTable struct {
	vfs.File
	in    *tables
	name  string
	bytes []byte
}

func (n *newTable) Write(b []byte) (int, error) {
	n.bytes = append(n.bytes, b...)
	return len(b), nil
}

func (n *newTable) Close() error {
	defer n.File.Close()
	if n.in.move(n.name, n.bytes) {
		return nil
	}
	_, err := n.File.Write(n.bytes)
	return err
}

// movedTable is a table in the temporary file.
type movedTable struct {
	vfs.File
	bytes *io.SectionReader
}

// ReadAt implements vfs.File.
func (m movedTable) ReadAt(b []byte, at int64) (int, error) { return m.bytes.ReadAt(b, at) }

// Stat implements vfs.File.
func (m movedTable) Stat() (vfs.FileInfo, error) {
	info, err := m.File.Stat()
	return sized{info, m.bytes.Size()}, err
}

type sized struct {
	vfs.FileInfo
	size int64
}

// Size implements vfs.FileInfo.
func (s sized) Size() int64 { return s.size }
