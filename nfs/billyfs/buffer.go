package billyfs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"time"

	"bfsd/fsstate/fsop"
)

// With Mount.BufferWrites, an inode has at most one writeBuffer, so the writes of all its open files
// keep their order. Every call that could notice the buffer flushes it first, or reads from it.
// A flush runs in a goroutine with the user, lock and context of the file that wrote, and whoever
// waits for it may give up. If it fails, that file fails until it is closed.
//
// Mount.mu guards Mount.dirty, Mount.buffered, Mount.lost, Mount.closing and the fields of a writeBuffer.

const (
	bufferedMax = 64 << 20 // bytes in all buffers of a mount; further writes are not buffered
	// bufferFor is less than the last step of gracePeriod, so a file that stays open is flushed in time.
	bufferFor = 3 * time.Second
)

// writeBuffer is consecutive writes of one file. They fit into one operation.
type writeBuffer struct {
	owner    *file
	offset   int64  // of data; 0 for appends, whose flush sets the owner's offset
	data     []byte // only grows, and only until flushing is set
	timer    *time.Timer
	flushing bool
	flushed  chan struct{} // closed when the buffer has left Mount.dirty
}

func (f *file) appends() bool { return f.flag&os.O_APPEND != 0 }

// writeBuffered is Write with Mount.BufferWrites. It needs the file's turn.
func (f *file) writeBuffered(p []byte) (int, error) {
	if err := cmp.Or(context.Cause(f.fs.mount.life), f.lostWrite()); err != nil || len(p) == 0 {
		return 0, err
	}
	if _, err := f.fs.beginChange(); err != nil {
		return 0, err
	}
	if f.addToBuffer(p) {
		return len(p), nil
	}
	if err := f.flush(); err != nil {
		return 0, err
	}
	if f.addToBuffer(p) {
		return len(p), nil
	}
	return f.write(p)
}

// addToBuffer reports whether p could begin or continue the inode's buffer.
func (f *file) addToBuffer(p []byte) bool {
	m := f.fs.mount
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closing || f.closing.Load() || m.lost[f] != nil {
		return false
	}
	if f.flag&os.O_SYNC != 0 || len(p) >= fsop.IOMax || m.buffered+len(p) > bufferedMax {
		return false
	}
	var offset int64
	if !f.appends() {
		offset = f.offset
	}
	if offset > math.MaxInt64-int64(len(p)) {
		return false
	}
	b := m.dirty[f.handle]
	if b == nil {
		b = &writeBuffer{owner: f, offset: offset, flushed: make(chan struct{})}
		b.timer = time.AfterFunc(bufferFor, b.startFlush)
		m.dirty[f.handle] = b
	}
	continues := b.owner == f && (f.appends() || offset == b.offset+int64(len(b.data)))
	if !continues || b.flushing || len(b.data)+len(p) > fsop.IOMax {
		return false
	}
	b.data = append(b.data, p...)
	m.buffered += len(p)
	if !f.appends() {
		f.offset += int64(len(p))
	}
	return true
}

func (b *writeBuffer) startFlush() {
	m := b.owner.fs.mount
	m.mu.Lock()
	defer m.mu.Unlock()
	if !b.flushing {
		b.flushing = true
		b.timer.Stop()
		go b.send()
	}
}

func (b *writeBuffer) send() {
	f, m := b.owner, b.owner.fs.mount
	var err error
	if f.appends() {
		_, err = f.write(b.data)
	} else {
		_, _, err = f.call.WriteAt(f.handle, b.data, b.offset)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.lost[f] = err
	}
	delete(m.dirty, f.handle)
	m.buffered -= len(b.data)
	close(b.flushed)
}

// flush waits until a buffer, if there is one, has been written or has failed.
func (b *writeBuffer) flush(ctx context.Context) error {
	if b == nil {
		return nil
	}
	b.startFlush()
	select {
	case <-b.flushed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// bufferOf returns an object's buffer, or nil, and the data that it has now.
func (m *Mount) bufferOf(h fsop.Handle) (*writeBuffer, []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if b := m.dirty[h]; b != nil {
		return b, b.data
	}
	return nil, nil
}

// buffers returns all buffers. A call asks before it reads attributes, because a flush that ends
// in between outdates them, too.
func (m *Mount) buffers() map[fsop.Handle]*writeBuffer {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.dirty)
}

// flush empties the inode's buffer, whoever has filled it, and fails if this file has lost a write.
func (f *file) flush() error {
	b, _ := f.fs.mount.bufferOf(f.handle)
	if err := b.flush(f.fs.ctx()); err != nil {
		return err
	}
	return f.lostWrite()
}

// flushForUnlock lets the lock's next holder see the writes of all the inode's open files. Like the
// release, it waits a little even if this file's context has ended.
func (f *file) flushForUnlock() error {
	if f.holder.Load() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	b, _ := f.fs.mount.bufferOf(f.handle)
	if b.flush(ctx) == nil {
		return nil
	}
	return b.flush(f.fs.ctx())
}

// flushLast is flush for Close, which need not wait for other files' writes.
func (f *file) flushLast() error {
	m := f.fs.mount
	if b, _ := m.bufferOf(f.handle); b != nil && b.owner == f {
		b.startFlush()
		<-b.flushed // at the latest when the file's action ends
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.lost[f]
	delete(m.lost, f)
	return err
}

// Sync returns when the writes of all the inode's open files are durable. Without Mount.BufferWrites
// they always are.
func (f *file) Sync() error {
	return f.inTurn("sync", true, func() error {
		if err := f.flush(); err != nil {
			return err
		}
		return f.fs.mount.lostWrite(f.handle)
	})
}

func (f *file) lostWrite() error {
	f.fs.mount.mu.Lock()
	defer f.fs.mount.mu.Unlock()
	return f.fs.mount.lost[f]
}

// lostWrite returns the error of a failed flush, if one of an object's open files has had one.
func (m *Mount) lostWrite(h fsop.Handle) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for f, err := range m.lost {
		if f.handle == h {
			return err
		}
	}
	return nil
}

// flushAll is for files that are still open when the mount is closed.
func (m *Mount) flushAll() error {
	ctx, cancel := context.WithTimeout(context.Background(), gracePeriod)
	defer cancel()
	m.mu.Lock()
	m.closing = true
	m.mu.Unlock()
	buffers := m.buffers()
	for _, b := range buffers {
		b.startFlush()
	}
	for _, b := range buffers {
		if err := b.flush(ctx); err != nil {
			return pathError("write", b.owner.name, err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var errs []error
	for f, err := range m.lost {
		errs = append(errs, pathError("write", f.name, err))
	}
	return errors.Join(errs...)
}

// listFlushed lists a directory with the attributes that its files have after their buffered writes.
func (f *FS) listFlushed(dir fsop.Handle) ([]fs.FileInfo, error) {
	pending := f.mount.buffers()
	list, err := f.call.List(dir)
	if err != nil {
		return nil, err
	}
	outdated := false
	for _, info := range list {
		attr := &info.(*Info).Attr
		b := pending[fsop.Handle{Ino: attr.Ino, Gen: attr.Gen}]
		if err := b.flush(f.ctx()); err != nil {
			return nil, err
		}
		outdated = outdated || b != nil
	}
	if outdated {
		return f.call.List(dir)
	}
	return list, nil
}

// flushForRead flushes the buffer, unless another file has filled it at a known offset. go-git reads
// each piece of a pack through a second file as soon as it is written.
func (f *file) flushForRead() error {
	b, _ := f.fs.mount.bufferOf(f.handle)
	if b != nil && (b.owner == f || b.owner.appends()) {
		return f.flush()
	}
	return f.lostWrite()
}

// readAt reads the stored data, and lays the buffer over it.
func (f *file) readAt(p []byte, offset int64) (int, error) {
	b, data := f.fs.mount.bufferOf(f.handle)
	n, err := f.readStored(p, offset)
	failed := err != nil && !errors.Is(err, io.EOF)
	if failed || b == nil || b.owner.appends() {
		return n, err
	}
	start := b.offset - offset // in p
	end := min(start+int64(len(data)), int64(len(p)))
	if end > int64(n) {
		clear(p[n:end]) // a hole before the buffer
		n = int(end)
	}
	if from := max(start, 0); from < end {
		copy(p[from:end], data[from-start:])
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// walkFlushed is walk for a call that must come after the buffered writes of the object.
func (f *FS) walkFlushed(name string, h how) (entry, error) {
	if !f.mount.BufferWrites {
		return f.walk(name, h)
	}
	pending := f.mount.buffers()
	e, err := f.walk(name, h)
	b := pending[e.handle]
	if err != nil || b == nil {
		return e, err
	}
	if err := b.flush(f.ctx()); err != nil {
		return entry{}, err
	}
	return f.walk(name, h)
}
