package billyfs

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/go-git/go-billy/v5"

	"bfsd/fsstate/fsop"
)

// Caller runs one operation. An error means that its result is unknown.
type Caller func(fsop.Args) (fsop.Result, error)

// Call runs one operation. If the status is not OK, it returns the errno together with the result,
// which may still carry attributes.
func Call[R fsop.Result](c Caller, args fsop.Args) (result R, err error) {
	r, err := c(args)
	if err != nil {
		return result, err
	}
	return r.(R), errno(r.Code())
}

func errno(s fsop.Status) error {
	if err, known := errnos[s]; known {
		return err
	}
	return syscall.EIO
}

var errnos = map[fsop.Status]error{
	fsop.OK:           nil,
	fsop.EPERM:        syscall.EPERM,
	fsop.ENOENT:       syscall.ENOENT,
	fsop.EACCES:       syscall.EACCES,
	fsop.EEXIST:       syscall.EEXIST,
	fsop.EXDEV:        syscall.EXDEV,
	fsop.ENOTDIR:      syscall.ENOTDIR,
	fsop.EISDIR:       syscall.EISDIR,
	fsop.EINVAL:       errInvalid,
	fsop.EFBIG:        syscall.EFBIG,
	fsop.ENOSPC:       syscall.ENOSPC,
	fsop.EROFS:        syscall.EROFS,
	fsop.EMLINK:       syscall.EMLINK,
	fsop.ENAMETOOLONG: syscall.ENAMETOOLONG,
	fsop.ENOTEMPTY:    syscall.ENOTEMPTY,
	fsop.EDQUOT:       syscall.EDQUOT,
	fsop.ESTALE:       syscall.ESTALE,
	fsop.ENOTSUPP:     syscall.ENOTSUP,
	fsop.EAGAIN:       syscall.EAGAIN,
	fsop.ENOLCK:       syscall.ENOLCK,
	fsop.ENOTHELD:     syscall.ENOLCK,
}

// errInvalid is both EINVAL and fs.ErrInvalid, which package syscall does not connect.
var errInvalid error = invalidError{}

type invalidError struct{}

func (invalidError) Error() string   { return fs.ErrInvalid.Error() }
func (invalidError) Unwrap() []error { return []error{syscall.EINVAL, fs.ErrInvalid} }

// pathError passes io.EOF and billy.ErrCrossedBoundary on as they are, because programs compare with them.
func pathError(op, name string, err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, billy.ErrCrossedBoundary) {
		return err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

func (c Caller) do(args fsop.Args) error {
	_, err := Call[fsop.Result](c, args)
	return err
}

// ReadAt is io.ReaderAt for a file.
func (c Caller) ReadAt(h fsop.Handle, p []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, errInvalid
	}
	for n < len(p) {
		count := uint32(min(len(p)-n, fsop.IOMax))
		r, err := Call[*fsop.ReadResult](c, &fsop.Read{Object: h, Offset: uint64(offset) + uint64(n), Count: count})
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

// WriteAt writes in operations of at most fsop.IOMax bytes. Each is atomic, the whole is not. after
// has the attributes after the last one, if all have succeeded. When space ends, it writes what fits.
func (c Caller) WriteAt(h fsop.Handle, p []byte, offset int64) (n int, after *fsop.Attr, err error) {
	if int64(len(p)) > math.MaxInt64-offset {
		return 0, nil, syscall.EFBIG
	}
	for data := range slices.Chunk(p, fsop.IOMax) {
		r, cut, err := fsop.WriteWhatFits(&fsop.Write{Object: h, Offset: uint64(offset) + uint64(n), Data: data}, c)
		if err != nil {
			return n, nil, err
		}
		if r.Status != fsop.OK {
			return n, nil, errno(r.Status)
		}
		n, after = n+int(r.Count), r.Wcc.After
		if cut != fsop.OK {
			return n, nil, errno(cut)
		}
	}
	return n, after, nil
}

// ReadLink returns the target of a symbolic link.
func (c Caller) ReadLink(h fsop.Handle) (string, error) {
	r, err := Call[*fsop.ReadLinkResult](c, &fsop.ReadLink{Object: h})
	if err != nil {
		return "", err
	}
	return r.Target, nil
}

// listPage bounds one page of a listing. PerEntry is close to the size of an entry's encoding
// without its name.
var listPage = [2]fsop.DirLimit{{Bytes: 256 << 10, PerEntry: 160}}

// List returns a directory's entries by name, except ".", "..", and those whose attributes the
// caller may not see. An entry that exists all the time is listed once, even if others change.
func (c Caller) List(dir fsop.Handle) (list []fs.FileInfo, err error) {
	var cookie, verifier uint64
	for {
		r, err := Call[*fsop.ReadDirResult](c, &fsop.ReadDir{Dir: dir, Cookie: cookie, Verf: verifier, Plus: true, Limits: listPage})
		if err != nil {
			return nil, err
		}
		for _, e := range r.Entries {
			cookie, verifier = e.Cookie, r.Verf
			if !fsop.IsDot(e.Name) && e.Attr != nil {
				list = append(list, &Info{Base: e.Name, Attr: *e.Attr})
			}
		}
		if r.EOF {
			slices.SortFunc(list, func(a, b fs.FileInfo) int { return strings.Compare(a.Name(), b.Name()) })
			return list, nil
		}
		if len(r.Entries) == 0 {
			return nil, syscall.EIO // would loop for ever
		}
	}
}

// SetTime sets a timestamp, unless t is zero. Times beyond the years 1678 to 2262 are clamped.
func SetTime(t time.Time) fsop.SetTime {
	if t.IsZero() {
		return fsop.SetTime{}
	}
	return fsop.SetTime{How: fsop.TimeClient, Time: fsop.Time(t.Sub(time.Unix(0, 0)))}
}
