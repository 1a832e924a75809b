package gonfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/go-git/go-billy/v5"

	"bfsd/fsstate"
	"bfsd/nfs"
)

// files is the file system that go-nfs gets for one connection, with paths as described in paths.go. It implements go-billy's
// interfaces as far as go-nfs uses them, and as NFS needs them: creating something creates no missing parent directories,
// creating a file does not truncate it, and making an existing directory fails. Only one call at a time may use it.
type files struct {
	billy.Filesystem // nil: for TempFile, Chroot and Root, which go-nfs does not call

	ctx     context.Context // ends with the connection; go-billy's methods take none
	backend nfs.Backend
	timeout time.Duration // of each operation
	cluster [8]byte
	machine string // the client's address, which decides about its exports
	lost    error  // of an operation whose result is unknown, so that no correct reply is possible

	seen    map[string]node
	pending map[string][]byte // handles returned for objects that are not known yet
}

// call runs one operation. If the status is not OK, it returns the errno together with the result, which may still carry
// attributes. It sends no transaction id, because go-nfs does not pass it on and makes several operations of one call.
func call[R fsstate.Result](f *files, args fsstate.Args) (res R, err error) {
	if !args.Kind().ReadOnly() {
		f.changing(args)
	}
	ctx, cancel := context.WithTimeout(f.ctx, f.timeout)
	defer cancel()
	r, _, err := f.backend.Invoke(ctx, &fsstate.Op{Machine: f.machine, Args: args})
	if err != nil {
		f.lost = fmt.Errorf("run %T: %w", args, err)
		return res, f.lost
	}
	return r.(R), errnoOf(r.Code())
}

// errnos has the errors that go-nfs distinguishes, and those that this package does.
var errnos = map[fsstate.Status]syscall.Errno{
	fsstate.EPERM:        syscall.EPERM,
	fsstate.ENOENT:       syscall.ENOENT,
	fsstate.EACCES:       syscall.EACCES,
	fsstate.EEXIST:       syscall.EEXIST,
	fsstate.ENOTDIR:      syscall.ENOTDIR,
	fsstate.EISDIR:       syscall.EISDIR,
	fsstate.EFBIG:        syscall.EFBIG,
	fsstate.ENOSPC:       syscall.ENOSPC,
	fsstate.ENAMETOOLONG: syscall.ENAMETOOLONG,
	fsstate.EDQUOT:       syscall.EDQUOT,
}

func errnoOf(s fsstate.Status) error {
	if s == fsstate.OK {
		return nil
	}
	if errno, ok := errnos[s]; ok {
		return errno
	}
	return syscall.EIO
}

// Join implements billy.Basic. It does not clean the path: a name like ".." must reach the check of names.
func (*files) Join(elem ...string) string { return strings.Join(elem, "/") }

// Stat implements billy.Basic. It is Lstat: see find.
func (f *files) Stat(p string) (os.FileInfo, error) { return f.Lstat(p) }

// Lstat implements billy.Symlink.
func (f *files) Lstat(p string) (os.FileInfo, error) {
	n, err := f.find(p)
	if err != nil {
		return nil, err
	}
	return &info{name: p[strings.LastIndexByte(p, '/')+1:], attr: n.attr}, nil
}

// Create implements UNCHECKED creation (RFC 1813 §3.3.8) in one operation. go-nfs also uses it for GUARDED calls, after checking
// that the name does not exist. It truncates the file afterwards if the client asks for that.
func (f *files) Create(p string) (billy.File, error) {
	dir, name, err := entry(p)
	if err != nil {
		return nil, err
	}
	h, err := f.make(p, dir, &fsstate.Create{Dir: dir, Name: name, How: fsstate.Unchecked, Set: mode(0o666)})
	return &file{files: f, path: p, handle: h}, err
}

// Open implements billy.Basic.
func (f *files) Open(p string) (billy.File, error) { return f.OpenFile(p, os.O_RDONLY, 0) }

// OpenFile implements billy.Basic. go-nfs only opens existing files with it.
func (f *files) OpenFile(p string, _ int, _ os.FileMode) (billy.File, error) {
	n, err := f.find(p)
	return &file{files: f, path: p, handle: n.handle}, err
}

func mode(m uint32) fsstate.SetAttrs {
	m &= modeBits
	return fsstate.SetAttrs{Mode: &m}
}

// make runs an operation that creates an object at p, in dir.
func (f *files) make(p string, dir fsstate.Handle, args fsstate.Args) (fsstate.Handle, error) {
	r, err := call[*fsstate.CreateResult](f, args)
	if err != nil {
		return fsstate.Handle{}, err
	}
	f.saw(p, r.Object, r.Attr)
	f.sawDir(p, dir, r.Dir.After)
	return r.Object, nil
}

// MkdirAll implements billy.Dir.
func (f *files) MkdirAll(p string, perm os.FileMode) error {
	dir, name, err := entry(p)
	if err == nil {
		_, err = f.make(p, dir, &fsstate.Mkdir{Dir: dir, Name: name, Set: mode(uint32(perm.Perm()))})
	}
	return err
}

// Symlink implements billy.Symlink.
func (f *files) Symlink(target, link string) error {
	dir, name, err := entry(link)
	if err == nil {
		_, err = f.make(link, dir, &fsstate.Symlink{Dir: dir, Name: name, Target: target})
	}
	return err
}

// Mknod implements gonfs.UnixChange. go-nfs calls it for block devices only.
func (f *files) Mknod(p string, perm, major, minor uint32) error {
	return f.mknod(p, &fsstate.Mknod{Type: fsstate.TypeBlock, Set: mode(perm), Major: major, Minor: minor})
}

// Mkfifo implements gonfs.UnixChange.
func (f *files) Mkfifo(p string, perm uint32) error {
	return f.mknod(p, &fsstate.Mknod{Type: fsstate.TypeFIFO, Set: mode(perm)})
}

// Socket implements gonfs.UnixChange.
func (f *files) Socket(p string) error {
	return f.mknod(p, &fsstate.Mknod{Type: fsstate.TypeSocket, Set: mode(0o666)})
}

func (f *files) mknod(p string, args *fsstate.Mknod) (err error) {
	if args.Dir, args.Name, err = entry(p); err == nil {
		_, err = f.make(p, args.Dir, args)
	}
	return err
}

// Link implements gonfs.UnixChange. The server refuses LINK before go-nfs sees it.
func (*files) Link(string, string) error { return billy.ErrNotSupported }

// Readlink implements billy.Symlink.
func (f *files) Readlink(p string) (string, error) {
	n, err := f.find(p)
	if err != nil {
		return "", err
	}
	r, err := call[*fsstate.ReadLinkResult](f, &fsstate.ReadLink{Object: n.handle})
	if err != nil {
		return "", err
	}
	return r.Target, nil
}

// Rename implements billy.Basic.
func (f *files) Rename(from, to string) error {
	fromDir, fromName, err := entry(from)
	if err != nil {
		return err
	}
	toDir, toName, err := entry(to)
	if err != nil {
		return err
	}
	r, err := call[*fsstate.RenameResult](f, &fsstate.Rename{FromDir: fromDir, FromName: fromName, ToDir: toDir, ToName: toName})
	if err != nil {
		return err
	}
	f.sawDir(from, fromDir, r.From.After)
	f.sawDir(to, toDir, r.To.After)
	return nil
}

// Remove implements billy.Basic. It removes anything but a directory with entries.
func (f *files) Remove(p string) error {
	dir, name, err := entry(p)
	if err != nil {
		return err
	}
	r, err := call[*fsstate.RemoveResult](f, &fsstate.Remove{Dir: dir, Name: name})
	if errors.Is(err, syscall.EISDIR) {
		r, err = call[*fsstate.RemoveResult](f, &fsstate.Rmdir{Dir: dir, Name: name})
	}
	if err != nil {
		return err
	}
	f.sawDir(p, dir, r.Dir.After)
	return nil
}

// listBytes is the size of one page of a directory listing. listEntry is the size of an entry without its name, close to that of
// its encoding.
const (
	listBytes = 256 << 10
	listEntry = 160
)

// ReadDir implements billy.Dir. It returns all entries except "." and "..", sorted by name. The directory is read in pages; an
// entry that exists all the time is listed exactly once, even if others change.
func (f *files) ReadDir(p string) ([]os.FileInfo, error) {
	n, err := f.find(p)
	if err != nil {
		return nil, err
	}
	var list []os.FileInfo
	args := fsstate.ReadDir{Dir: n.handle, Plus: true, Limits: [2]fsstate.DirLimit{{Bytes: listBytes, PerEntry: listEntry}}}
	for {
		r, err := call[*fsstate.ReadDirResult](f, &args)
		if err != nil {
			return nil, err
		}
		for _, e := range r.Entries {
			args.Cookie = e.Cookie
			if e.Name != "." && e.Name != ".." && e.Attr != nil {
				list = append(list, &info{name: e.Name, attr: *e.Attr})
			}
		}
		if r.EOF {
			break
		}
		if len(r.Entries) == 0 {
			return nil, syscall.EIO // would loop for ever
		}
		args.Verf = r.Verf
	}
	slices.SortFunc(list, func(a, b os.FileInfo) int { return strings.Compare(a.Name(), b.Name()) })
	return list, nil
}

// Chmod implements billy.Change.
func (f *files) Chmod(p string, perm os.FileMode) error {
	return f.setAttr(p, mode(uint32(perm.Perm())))
}

// Chown implements billy.Change.
func (f *files) Chown(p string, uid, gid int) error { return f.Lchown(p, uid, gid) }

// Lchown implements billy.Change.
func (f *files) Lchown(p string, uid, gid int) error {
	u, g := uint32(uid), uint32(gid)
	return f.setAttr(p, fsstate.SetAttrs{UID: &u, GID: &g})
}

// Chtimes implements billy.Change.
func (f *files) Chtimes(p string, atime, mtime time.Time) error {
	at := func(t time.Time) fsstate.SetTime {
		return fsstate.SetTime{How: fsstate.TimeClient, Time: fsstate.Time(t.UnixNano())}
	}
	return f.setAttr(p, fsstate.SetAttrs{Atime: at(atime), Mtime: at(mtime)})
}

func (f *files) setAttr(p string, set fsstate.SetAttrs) error {
	n, err := f.find(p)
	if err != nil {
		return err
	}
	r, err := call[*fsstate.SetAttrResult](f, &fsstate.SetAttr{Object: n.handle, Set: set})
	if err != nil {
		return err
	}
	f.saw(p, n.handle, r.Wcc.After)
	return nil
}

// file is an open file.
type file struct {
	billy.File // nil: for Read, Lock and Unlock, which go-nfs does not call

	files  *files
	path   string
	handle fsstate.Handle
	offset int64 // for Write
}

// Name implements billy.File.
func (f *file) Name() string { return f.path }

// Close implements billy.File.
func (*file) Close() error { return nil }

// Seek implements billy.File. go-nfs seeks from the start only.
func (f *file) Seek(offset int64, _ int) (int64, error) {
	if offset < 0 {
		return 0, syscall.EINVAL
	}
	f.offset = offset
	return offset, nil
}

// ReadAt implements billy.File.
func (f *file) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, syscall.EINVAL
	}
	for n < len(p) {
		r, err := call[*fsstate.ReadResult](f.files, &fsstate.Read{
			Object: f.handle, Offset: uint64(offset) + uint64(n), Count: uint32(min(len(p)-n, fsstate.IOMax)),
		})
		if err != nil {
			return n, err
		}
		n += copy(p[n:], r.Data)
		if n < len(p) && (r.EOF || len(r.Data) == 0) {
			return n, io.EOF
		}
	}
	return n, nil
}

// Write implements billy.File. It writes in operations of at most fsstate.IOMax bytes. Each is atomic, the whole is not.
func (f *file) Write(p []byte) (n int, err error) {
	if int64(len(p)) > math.MaxInt64-f.offset {
		return 0, syscall.EFBIG
	}
	for n < len(p) {
		r, err := call[*fsstate.WriteResult](f.files, &fsstate.Write{
			Object: f.handle, Offset: uint64(f.offset), Data: p[n:min(len(p), n+fsstate.IOMax)],
		})
		if err != nil {
			return n, err
		}
		f.files.saw(f.path, f.handle, r.Wcc.After)
		n += int(r.Count)
		f.offset += int64(r.Count)
	}
	return n, nil
}

// Truncate implements billy.File.
func (f *file) Truncate(size int64) error {
	s := uint64(size)
	return f.files.setAttr(f.path, fsstate.SetAttrs{Size: &s})
}
