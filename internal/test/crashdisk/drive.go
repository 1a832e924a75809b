package crashdisk

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Drive is a machine's disk, which takes time and has faults. Its content outlasts processes.
type Drive struct {
	mu      sync.Mutex
	state   State
	changed chan struct{} // closed when the state changes
}

// State is what a drive holds, and how it behaves.
type State struct {
	Content     *Disk         // a replacement reaches only later mounts
	Free        uint64        // the bytes that it reports as free
	Read, Flush time.Duration // of one call

	Stalled bool // flushes do not end
	Full    bool
	Crowded bool // it takes no more files, but data
	Away    bool // no file can be read
	Gone    bool // while it is away, none can be opened or found either
	Failing int  // so many of the next writes fail

	// Before, unless nil, runs before each operation of a living process. It may block, or fail it.
	Before func(errorfs.Op) error
}

// NewDrive returns an empty drive that takes no time.
func NewDrive() *Drive {
	return &Drive{state: State{Content: New(), Free: 100 << 30}, changed: make(chan struct{})}
}

// State returns the present state.
func (d *Drive) State() State {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state
}

// Set changes the state.
func (d *Drive) Set(change func(*State)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.state)
	d.wake()
}

// wake makes waiting operations look at the state again. The caller holds the lock.
func (d *Drive) wake() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// Mount is the drive as one process sees it.
type Mount struct {
	vfs.FS
	drive *Drive
	over  bool // what the process's goroutines still do reaches a copy of the disk, without faults

	openings map[string]int // reads of each table that readsAtOnce has allowed
	ingested time.Time      // when Pebble last linked a table in order to ingest it
}

// Mount gives a process the drive.
func (d *Drive) Mount() *Mount {
	m := &Mount{drive: d}
	m.FS = errorfs.Wrap(d.State().Content, errorfs.InjectorFunc(m.before))
	return m
}

// Crash takes the drive from the process. kept says how much of the unsynced data stays.
func (m *Mount) Crash(kept vfs.CrashCloneCfg) {
	m.drive.Set(func(s *State) { m.over, s.Content = true, s.Content.CrashClone(kept) })
}

// GetDiskUsage implements vfs.FS.
func (m *Mount) GetDiskUsage(string) (vfs.DiskUsage, error) {
	free := m.drive.State().Free
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: max(free, 1)}, nil // a size of 0 would be unknown
}

func (m *Mount) before(op errorfs.Op) error {
	d := m.drive
	d.mu.Lock()
	m.delay(op)
	if m.over {
		d.mu.Unlock()
		return nil
	}
	hook, err := d.state.Before, d.state.fault(op)
	d.mu.Unlock()
	if err == nil && hook != nil {
		return hook(op)
	}
	return err
}

func (s *State) fault(op errorfs.Op) error {
	creates := op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpReuseForWrite
	writes := creates || op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileWriteAt || op.Kind == errorfs.OpFilePreallocate
	finds := op.Kind == errorfs.OpOpen || op.Kind == errorfs.OpOpenDir || op.Kind == errorfs.OpList || op.Kind == errorfs.OpStat
	switch {
	case s.Full && writes, s.Crowded && creates:
		return &os.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
	case s.Failing > 0 && (writes || flushes(op)):
		s.Failing--
		return &os.PathError{Op: "write", Path: op.Path, Err: syscall.EIO}
	case s.Away && s.Gone && finds:
		return &os.PathError{Op: "open", Path: op.Path, Err: syscall.EIO}
	case s.Away && reads(op):
		return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
	}
	return nil
}

func reads(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileRead || op.Kind == errorfs.OpFileReadAt
}

func flushes(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo
}

// delay makes reads and flushes of logs, tables and blocks take their time. Other files and
// directories are used under mutexes of Pebble or of the store, and simulated time would stand still
// if another goroutine waited for one. The caller holds the drive's lock.
func (m *Mount) delay(op errorfs.Op) {
	if op.Kind == errorfs.OpLink && within(".ingestLinkLocal") {
		m.ingested = time.Now()
		m.drive.wake()
	}
	if ext := filepath.Ext(op.Path); ext != ".log" && ext != ".sst" && filepath.Base(op.Path) != "blocks" {
		return
	}
	switch s := &m.drive.state; {
	case reads(op) && s.Read > 0 && !m.readsAtOnce(op.Path):
		m.wait(op, s.Read)
	case flushes(op) && (s.Flush > 0 || s.Stalled) && !within(".(*DB).Close") && !within(".(*DB).rotateWAL"):
		m.wait(op, s.Flush)
	}
}

// readsAtOnce reports whether a read must take no time, because an excision makes it or may wait for
// it. That is so while a table is opened. But Pebble opens a damaged one again and again without a
// pause, so only the first reads are free.
func (m *Mount) readsAtOnce(path string) bool {
	const free = 8
	if m.openings[path] >= free || !within(".(*fileCacheHandle).openFile") {
		return within(".(*DB).exciseTable")
	}
	if m.openings == nil {
		m.openings = map[string]int{}
	}
	m.openings[path]++
	return true
}

// within reports whether a method of Pebble is among the callers. Some use the disk under a mutex
// which compactions need.
func within(method string) bool {
	var callers [25]uintptr
	return slices.ContainsFunc(callers[:runtime.Callers(4, callers[:])], func(pc uintptr) bool {
		return strings.HasSuffix(runtime.FuncForPC(pc-1).Name(), method)
	})
}

// holdsUpIngestion reports whether an operation must end at once. An ingestion may change the log
// file under the mutex that writers need, and then waits for the flush that is under way.
func (m *Mount) holdsUpIngestion(op errorfs.Op) bool {
	return flushes(op) && filepath.Ext(op.Path) == ".log" && m.ingested.Equal(time.Now())
}

func (m *Mount) wait(op errorfs.Op, takes time.Duration) {
	d := m.drive
	for end := time.Now().Add(takes); !m.over && !m.holdsUpIngestion(op); d.mu.Lock() {
		var done <-chan time.Time
		if left := time.Until(end); left > 0 {
			done = time.After(left)
		} else if !flushes(op) || !d.state.Stalled {
			return
		}
		changed := d.changed
		d.mu.Unlock()
		select {
		case <-changed:
		case <-done:
		}
	}
}
