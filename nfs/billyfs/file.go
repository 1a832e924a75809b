package billyfs

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"sync/atomic"
	"syscall"

	"github.com/go-git/go-billy/v5"
	"golang.org/x/sync/semaphore"

	"bfsd/fsstate/fsop"
)

// file is an open file or directory.
type file struct {
	fs     *FS
	name   string
	flag   int
	handle fsop.Handle
	inode  *inode
	call   Caller
	small  bool // when it was opened, the cache had room for its contents

	action *action // nil, unless it is open for writing
	ahead  readAhead

	closing atomic.Bool // Close has begun: only its flush may still write
	closed  atomic.Bool
	begun   atomic.Bool                     // it has been read
	holder  atomic.Pointer[fsop.LockClient] // of its lock
	failed  atomic.Pointer[error]           // the outcome of the last Write

	turn    *semaphore.Weighted // guards the rest
	offset  int64
	listed  bool
	entries []fs.FileInfo // that ReadDir has yet to return
}

// OpenFile implements billy.Basic.
func (f *FS) OpenFile(name string, flag int, mode fs.FileMode) (billy.File, error) {
	var h how
	if flag&os.O_CREATE != 0 {
		if flag&syscall.O_DIRECTORY != 0 {
			return nil, pathError("open", name, errInvalid)
		}
		h = creating
	}
	exclusive := flag&os.O_CREATE != 0 && flag&os.O_EXCL != 0
	h.follow, h.dangling = !exclusive && flag&syscall.O_NOFOLLOW == 0, true
	o := &file{fs: f, name: clean(name), flag: flag, turn: semaphore.NewWeighted(1)}
	o.call = o.invoke
	if o.writes() {
		o.action = f.mount.actions.findOrAdd(f.request, f.mount.Grace)
		if o.action.opensEnd.Load() {
			return nil, pathError("open", name, f.request.Err())
		}
		if err := f.mount.barrier(f.ctx()); err != nil {
			return nil, pathError("open", name, err)
		}
	}
	err := f.at("open", name, h, func(e entry) error {
		if e.attr != nil && !exclusive {
			return o.openExisting(e)
		}
		r, err := Call[*fsop.CreateResult](f.call, &fsop.Create{Dir: e.dir, Name: e.name, How: fsop.Guarded, Set: f.initial(mode)})
		if err == nil {
			o.handle = r.Object
		} else if errors.Is(err, syscall.EEXIST) && !exclusive {
			return syscall.ESTALE // somebody was faster: open that file
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	o.inode = f.mount.count(o.handle, 1)
	if o.writes() {
		o.action.writers.Add(1)
	}
	return o, nil
}

func (f *file) reads() bool  { return f.flag&os.O_WRONLY == 0 }
func (f *file) writes() bool { return f.flag&(os.O_WRONLY|os.O_RDWR) != 0 }

// openExisting checks the permissions, because Read and Write allow an owner everything.
func (f *file) openExisting(e entry) error {
	var need uint32
	if f.reads() {
		need |= fsop.AccessRead
	}
	if f.writes() || f.flag&os.O_TRUNC != 0 {
		need |= fsop.AccessModify
	}
	switch {
	case f.flag&syscall.O_DIRECTORY != 0 && !e.is(fsop.TypeDirectory):
		return syscall.ENOTDIR
	case e.is(fsop.TypeSymlink):
		return syscall.ELOOP
	case e.is(fsop.TypeDirectory) && (need != fsop.AccessRead || f.flag&os.O_CREATE != 0):
		return syscall.EISDIR
	}
	f.handle, f.small = e.handle, e.attr.Size <= fsop.SmallFileMax
	r, err := Call[*fsop.AccessResult](f.call, &fsop.Access{Object: f.handle, Mask: need})
	switch {
	case err != nil:
		return err
	case r.Granted&need != need:
		return syscall.EACCES
	case f.flag&os.O_TRUNC != 0:
		return f.truncate(0)
	}
	return nil
}

// invoke is the file's Caller. It goes on with the handle that the file has after its removal.
func (f *file) invoke(args fsop.Args) (fsop.Result, error) {
	if f.closed.Load() {
		return nil, fs.ErrClosed
	}
	holder := f.holder.Load()
	r, err := f.fs.invoke(holder, args)
	if err != nil || r.Code() != fsop.ESTALE {
		return r, err
	}
	again, err := fsop.DecodeOp(fsop.AppendOp(nil, &fsop.Op{Args: args})) // a copy: the backend may keep args
	if err != nil {
		return nil, err
	}
	*fsop.ObjectsOf(again.Args)[0] = f.handle.Removed()
	return f.fs.invoke(holder, again.Args)
}

// check says why a call cannot begin. allowed is what the flags say.
func (f *file) check(allowed bool) error {
	switch {
	case f.closing.Load():
		return fs.ErrClosed
	case !allowed:
		return syscall.EBADF
	}
	return nil
}

// inTurn runs a call that uses the offset.
func (f *file) inTurn(op string, allowed bool, call func() error) error {
	err := f.check(allowed)
	if err == nil {
		err = f.turn.Acquire(f.fs.ctx(), 1)
	}
	if err == nil {
		defer f.turn.Release(1)
		err = call()
	}
	return pathError(op, f.name, err)
}

func (f *file) Name() string { return f.name }

// Close repeats the error of the last Write, because billy's util.WriteFile drops that.
func (f *file) Close() error {
	if f.closing.Swap(true) {
		return pathError("close", f.name, fs.ErrClosed)
	}
	flushErr := cmp.Or(f.flushLast(), f.flushForUnlock())
	f.closed.Store(true)
	f.fs.mount.count(f.handle, -1)
	if f.writes() {
		f.action.writers.Add(-1)
	}
	err := pathError("close", f.name, cmp.Or(flushErr, f.unlock()))
	if failed := f.failed.Load(); failed != nil && f.writes() {
		return cmp.Or(*failed, err)
	}
	return err
}

func (f *file) Stat() (fs.FileInfo, error) {
	if err := f.flush(); err != nil {
		return nil, pathError("stat", f.name, err)
	}
	return f.statStored()
}

func (f *file) statStored() (fs.FileInfo, error) {
	r, err := Call[*fsop.GetAttrResult](f.call, &fsop.GetAttr{Object: f.handle})
	if err != nil {
		return nil, pathError("stat", f.name, err)
	}
	return &Info{Base: path.Base(f.name), Attr: r.Attr}, nil
}

// readStored begins with all of a small file, because the cache keeps no parts of those. io.ReadAll and
// net/http ask for 512 bytes first.
func (f *file) readStored(p []byte, offset int64) (int, error) {
	cachedWhole := f.small && !f.handle.InSnapshot()
	if !cachedWhole && offset >= 0 {
		f.fetchAhead(offset, len(p))
		if f.readKept(p, offset) {
			return len(p), nil
		}
	}
	first := !f.begun.Swap(true) || offset == 0
	if !f.small || !first || offset < 0 || len(p) == 0 {
		return f.call.ReadAt(f.handle, p, offset)
	}
	r, err := Call[*fsop.ReadResult](f.call, &fsop.Read{Object: f.handle, Count: fsop.SmallFileMax})
	if err != nil {
		return 0, err
	}
	if !r.EOF { // it has grown
		return f.call.ReadAt(f.handle, p, offset)
	}
	return bytes.NewReader(r.Data).ReadAt(p, offset)
}

func (f *file) ReadAt(p []byte, offset int64) (n int, err error) {
	if err := f.check(f.reads()); err != nil {
		return 0, pathError("read", f.name, err)
	}
	if err := f.flushForRead(); err != nil {
		return 0, pathError("read", f.name, err)
	}
	n, err = f.readAt(p, offset)
	return n, pathError("read", f.name, err)
}

func (f *file) Read(p []byte) (n int, err error) {
	err = f.inTurn("read", f.reads(), func() (err error) {
		if err := f.flushForRead(); err != nil {
			return err
		}
		n, err = f.readAt(p, f.offset)
		if f.offset += int64(n); n > 0 && errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	return n, err
}

func (f *file) Write(p []byte) (n int, err error) {
	err = f.inTurn("write", f.writes(), func() (err error) {
		switch {
		case f.action.writesEnd.Load():
			err = f.fs.request.Err()
		case f.fs.mount.BufferWrites:
			n, err = f.writeBuffered(p)
		default:
			n, err = f.write(p)
		}
		return err
	})
	f.failed.Store(new(err))
	return n, err
}

// write waits for the replicas, and moves the offset.
func (f *file) write(p []byte) (n int, err error) {
	if f.appends() && len(p) > 0 {
		n, err = f.append(p)
	} else {
		n, _, err = f.call.WriteAt(f.handle, p, f.offset)
	}
	f.offset += int64(n)
	return n, err
}

func (f *file) Seek(offset int64, whence int) (at int64, err error) {
	err = f.inTurn("seek", true, func() error {
		if whence == io.SeekEnd || f.appends() {
			if err := f.flush(); err != nil {
				return err
			}
		}
		err := f.seek(offset, whence)
		if err == nil {
			at = f.offset
		}
		return err
	})
	return at, err
}

func (f *file) seek(offset int64, whence int) error {
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		if offset == 0 { // a question, which must not restart a listing
			return nil
		}
		offset += f.offset
	case io.SeekEnd:
		info, err := f.statStored()
		if err != nil {
			return errors.Unwrap(err)
		}
		offset += info.Size()
	default:
		return errInvalid
	}
	if offset < 0 {
		return errInvalid
	}
	f.offset, f.listed = offset, false
	return nil
}

func (f *file) Truncate(size int64) error {
	return f.inTurn("truncate", true, func() error {
		if size < 0 || !f.writes() {
			return errInvalid
		}
		if size == 0 && f.action.opensEnd.Load() {
			return f.fs.request.Err()
		}
		if err := f.flush(); err != nil {
			return err
		}
		return f.truncate(uint64(size))
	})
}

func (f *file) truncate(size uint64) error {
	set := fsop.SetAttrs{Size: &size, Mtime: fsop.SetTime{How: fsop.TimeServer}}
	return f.call.do(&fsop.SetAttr{Object: f.handle, Set: set})
}

func (f *file) ReadDir(n int) (list []fs.DirEntry, err error) {
	err = f.inTurn("readdir", true, func() (err error) {
		if !f.listed {
			if f.entries, err = f.fs.list(f.handle); err != nil {
				return err
			}
			f.listed = true
		}
		if n > 0 && len(f.entries) == 0 {
			return io.EOF
		}
		for ; len(f.entries) > 0 && (n <= 0 || len(list) < n); f.entries = f.entries[1:] {
			list = append(list, fs.FileInfoToDirEntry(f.entries[0]))
		}
		return nil
	})
	return list, err
}
