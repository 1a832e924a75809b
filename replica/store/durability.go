package store

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Durability is what an acknowledged operation survives.
type Durability string

// Durability settings (ARCHITECTURE.md, "Durability").
const (
	// Memory writes nothing: an operation is stable because 2f+1 replicas hold it in memory, as in the paper.
	Memory Durability = "memory"
	// OS writes the log before a message that depends on it is sent. It survives kill -9 of every replica. After a power
	// cut, a replica fetches its newest changes from the others.
	OS Durability = "os"
	// Disk syncs the log before a message that depends on it is sent. It survives a power cut of every replica.
	Disk Durability = "disk"
)

// ParseDurability parses a durability setting.
func ParseDurability(s string) (Durability, error) {
	switch d := Durability(s); d {
	case Memory, OS, Disk:
		return d, nil
	}
	return "", fmt.Errorf("durability %q is unknown; choose memory, os or disk", s)
}

// orderly is a file system that syncs the directory before it creates a marker. Pebble creates a manifest and the
// marker that names it, and then syncs the directory once. POSIX guarantees no order for unsynced names, so a power cut
// could leave the marker alone, which looks like damage.
type orderly struct{ vfs.FS }

func (o orderly) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(o.PathBase(name), "marker.") {
		if err := syncDir(o.FS, o.PathDir(name)); err != nil {
			return nil, fmt.Errorf("syncing the directory before %s: %w", o.PathBase(name), err)
		}
	}
	return o.FS.Create(name, c)
}

// Unwrap implements vfs.FS.
func (o orderly) Unwrap() vfs.FS { return o.FS }

// syncDir makes the names in a directory durable.
func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// writeFile creates a file and syncs its content, but not its name.
func writeFile(fs vfs.FS, path string, content []byte) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}
