// Package crashdisk is an in-memory disk that may lose power while it is in use.
package crashdisk

import (
	"io"
	"os"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Disk is a vfs.MemFS that can be copied at any moment. MemFS takes its read lock twice in Link, Lock and ReuseForWrite, and
// deadlocks if CrashClone requests the write lock in between.
type Disk struct {
	*vfs.MemFS

	twice sync.RWMutex // held by those operations
}

// New returns an empty disk.
func New() *Disk { return &Disk{MemFS: vfs.NewCrashableMem()} }

// CrashClone returns what the disk holds after a power cut at this moment.
func (d *Disk) CrashClone(cfg vfs.CrashCloneCfg) *Disk {
	d.twice.Lock()
	defer d.twice.Unlock()
	return &Disk{MemFS: d.MemFS.CrashClone(cfg)}
}

// Link implements vfs.FS.
func (d *Disk) Link(old, name string) error {
	d.twice.RLock()
	defer d.twice.RUnlock()
	return d.MemFS.Link(old, name)
}

// Rename implements vfs.FS. MemFS would replace a directory with all its files, which os.Rename refuses.
func (d *Disk) Rename(old, name string) error {
	if info, err := d.Stat(name); err == nil && info.IsDir() {
		return &os.LinkError{Op: "rename", Old: old, New: name, Err: syscall.EEXIST}
	}
	return d.MemFS.Rename(old, name)
}

// Lock implements vfs.FS.
func (d *Disk) Lock(name string) (io.Closer, error) {
	d.twice.RLock()
	defer d.twice.RUnlock()
	return d.MemFS.Lock(name)
}

// ReuseForWrite implements vfs.FS.
func (d *Disk) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	d.twice.RLock()
	defer d.twice.RUnlock()
	return d.MemFS.ReuseForWrite(old, name, c)
}
