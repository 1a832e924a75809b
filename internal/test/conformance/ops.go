package conformance

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// op is an operation of scripts, mostly one system call. After an error its value is ignored.
type op struct {
	args int
	call func(r *runner, arg []string) (value string, err error)
}

// path0 is an operation with a path as its only argument.
func path0(call func(path string) error) op {
	return op{1, func(_ *runner, arg []string) (string, error) { return "", call(arg[0]) }}
}

func path1[T any](parse func(string) T, call func(path string, t T) error) op {
	return two(func(path, text string) error { return call(path, parse(text)) })
}

// query is an operation that describes the file at its only argument.
func query(call func(path string) (string, error)) op {
	return op{1, func(_ *runner, arg []string) (string, error) { return call(arg[0]) }}
}

func two(call func(a, b string) error) op {
	return op{2, func(_ *runner, arg []string) (string, error) { return "", call(arg[0], arg[1]) }}
}

// onFD is an operation on an open file. Its first argument is the file's name in the script.
func onFD(args int, call func(fd int, arg []string) (string, error)) op {
	return op{args, func(r *runner, arg []string) (string, error) {
		fd, ok := r.open[arg[0]]
		if !ok {
			return "", unix.EBADF // as the call itself would return; happens after a failed open
		}
		return call(fd, arg[1:])
	}}
}

// ops holds the operations by name. Modes are octal. Flags are joined by "|". Ids are decimal; −1 leaves an id unchanged.
var ops map[string]op

// A literal would be an initialization cycle, because the table refers to callers of Parse.
func init() {
	ops = map[string]op{
		"mkdir":  path1(octal, unix.Mkdir),
		"rmdir":  path0(unix.Rmdir),
		"unlink": path0(unix.Unlink),
		"rename": two(unix.Rename),
		"link":   two(func(a, b string) error { return unix.Linkat(unix.AT_FDCWD, a, unix.AT_FDCWD, b, 0) }),
		"linkf": two(func(a, b string) error {
			return unix.Linkat(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.AT_SYMLINK_FOLLOW)
		}),
		"symlink":     two(unix.Symlink),
		"readlink":    query(readLink),
		"mkfifo":      path1(octal, func(p string, m uint32) error { return unix.Mknod(p, unix.S_IFIFO|m, 0) }),
		"mksock":      path1(octal, func(p string, m uint32) error { return unix.Mknod(p, unix.S_IFSOCK|m, 0) }),
		"mkreg":       path1(octal, func(p string, m uint32) error { return unix.Mknod(p, unix.S_IFREG|m, 0) }),
		"mkchr":       {4, func(_ *runner, arg []string) (string, error) { return "", mkdev(unix.S_IFCHR, arg) }},
		"mkblk":       {4, func(_ *runner, arg []string) (string, error) { return "", mkdev(unix.S_IFBLK, arg) }},
		"chmod":       path1(octal, unix.Chmod),
		"chown":       {3, func(_ *runner, arg []string) (string, error) { return "", chown(arg, 0) }},
		"lchown":      {3, func(_ *runner, arg []string) (string, error) { return "", chown(arg, unix.AT_SYMLINK_NOFOLLOW) }},
		"truncate":    path1(integer, unix.Truncate),
		"utimens":     {3, func(_ *runner, arg []string) (string, error) { return "", utimens(arg, 0) }},
		"lutimens":    {3, func(_ *runner, arg []string) (string, error) { return "", utimens(arg, unix.AT_SYMLINK_NOFOLLOW) }},
		"access":      path1(octal, func(p string, m uint32) error { return unix.Faccessat(unix.AT_FDCWD, p, m, 0) }),
		"stat":        {1, func(_ *runner, arg []string) (string, error) { return stat(arg[0], 0) }},
		"lstat":       {1, func(_ *runner, arg []string) (string, error) { return stat(arg[0], unix.AT_SYMLINK_NOFOLLOW) }},
		"times":       query(setTimes),
		"statfs":      path0(func(p string) error { return unix.Statfs(p, new(unix.Statfs_t)) }),
		"ls":          query(list),
		"chdir":       path0(unix.Chdir),
		"umask":       {1, umask},
		"creat":       path1(octal, creat),
		"put":         two(put),
		"get":         query(get),
		"append":      two(appendTo),
		"open":        {4, openFile},
		"close":       {1, closeFile},
		"closeall":    {0, func(r *runner, _ []string) (string, error) { r.closeAll(); return "", nil }},
		"read":        onFD(2, func(fd int, arg []string) (string, error) { return readUpTo(fd, integer(arg[0])) }),
		"write":       onFD(2, func(fd int, arg []string) (string, error) { return count(unix.Write(fd, []byte(arg[0]))) }),
		"pread":       onFD(3, pread),
		"pwrite":      onFD(3, pwrite),
		"seek":        onFD(3, seek),
		"ftruncate":   onFD(2, func(fd int, arg []string) (string, error) { return "", unix.Ftruncate(fd, integer(arg[0])) }),
		"fchmod":      onFD(2, func(fd int, arg []string) (string, error) { return "", unix.Fchmod(fd, octal(arg[0])) }),
		"fchown":      onFD(3, fchown),
		"fstat":       onFD(1, fstat),
		"fsync":       onFD(1, func(fd int, _ []string) (string, error) { return "", unix.Fsync(fd) }),
		"mmapwrite":   onFD(3, mmapWrite),
		"setxattr":    {4, setXattr},
		"getxattr":    {3, getXattr},
		"listxattr":   query(listXattrs),
		"removexattr": two(unix.Lremovexattr),
		"fill":        onRange(fillRange),
		"allocate":    onRange(allocate),
		"punch":       onRange(punch),
		"extents":     query(listExtents),
		"copy":        {5, copyFileRange},
		"watch":       {2, watch},
		"via":         {1, via},
	}
}

// need ends the run after an error in a script or its runner. As an outcome the error would be the
// same on both file systems, and go unnoticed.
func need(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		panic(err)
	}
}

func octal(text string) uint32 {
	n, err := strconv.ParseUint(text, 8, 32)
	need(err)
	return uint32(n)
}

func integer(text string) int64 {
	n, err := strconv.ParseInt(text, 0, 64)
	need(err)
	return n
}

// flagBits parses names that are joined by "|".
func flagBits(known map[string]int, text string) (flags int) {
	for name := range strings.SplitSeq(text, "|") {
		bits, ok := known[name]
		if !ok {
			panic("unknown flag " + name)
		}
		flags |= bits
	}
	return flags
}

func mkdev(kind uint32, arg []string) error {
	device := unix.Mkdev(uint32(integer(arg[2])), uint32(integer(arg[3])))
	return unix.Mknod(arg[0], kind|octal(arg[1]), int(device))
}

func chown(arg []string, flags int) error {
	return unix.Fchownat(unix.AT_FDCWD, arg[0], int(integer(arg[1])), int(integer(arg[2])), flags)
}

func fchown(fd int, arg []string) (string, error) {
	return "", unix.Fchown(fd, int(integer(arg[0])), int(integer(arg[1])))
}

// moment parses a time: "now", "omit", or seconds with a fraction of nine digits.
func moment(text string) unix.Timespec {
	switch text {
	case "now":
		return unix.Timespec{Nsec: unix.UTIME_NOW}
	case "omit":
		return unix.Timespec{Nsec: unix.UTIME_OMIT}
	}
	whole, fraction, _ := strings.Cut(text, ".")
	sec, errSec := strconv.ParseInt(whole, 10, 64)
	nsec, errNsec := strconv.ParseInt(cmp.Or(fraction, "0"), 10, 64)
	need(errSec, errNsec)
	return unix.Timespec{Sec: sec, Nsec: nsec}
}

func utimens(arg []string, flags int) error {
	return unix.UtimesNanoAt(unix.AT_FDCWD, arg[0], []unix.Timespec{moment(arg[1]), moment(arg[2])}, flags)
}

func readLink(path string) (string, error) {
	target, err := os.Readlink(path)
	return strconv.Quote(target), err
}

// umask sets the mask. Scripts start with 0.
func umask(_ *runner, arg []string) (string, error) {
	unix.Umask(int(octal(arg[0])))
	return "", nil
}

func creat(path string, mode uint32) error {
	fd, err := unix.Open(path, unix.O_CREAT|unix.O_WRONLY|unix.O_TRUNC|unix.O_CLOEXEC, mode)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

func writeNew(path, data string, flags int) error {
	_, err := opened(path, unix.O_CREAT|unix.O_WRONLY|flags, func(fd int) (string, error) { return count(unix.Write(fd, []byte(data))) })
	return err
}

func put(path, data string) error      { return writeNew(path, data, unix.O_TRUNC) }
func appendTo(path, data string) error { return writeNew(path, data, unix.O_APPEND) }

// contentMax bounds how much of a file is read, in bytes.
const contentMax = 1 << 16

func get(path string) (string, error) {
	return opened(path, unix.O_RDONLY, func(fd int) (string, error) { return readUpTo(fd, contentMax) })
}

// show formats data for a transcript: short data as it is, longer data as a digest.
func show(data []byte) string {
	if len(data) <= 64 {
		return strconv.Quote(string(data))
	}
	sum := sha256.Sum256(data)
	return fmt.Sprintf("%d bytes %x", len(data), sum[:6])
}

var openFlags = map[string]int{
	"r": unix.O_RDONLY, "w": unix.O_WRONLY, "rw": unix.O_RDWR,
	"creat": unix.O_CREAT, "excl": unix.O_EXCL, "trunc": unix.O_TRUNC, "append": unix.O_APPEND, "nofollow": unix.O_NOFOLLOW,
	"directory": unix.O_DIRECTORY, "path": unix.O_PATH, "nonblock": unix.O_NONBLOCK, "sync": unix.O_SYNC, "dsync": unix.O_DSYNC,
	"direct": unix.O_DIRECT, "noatime": unix.O_NOATIME,
}

// openFile opens a file. The arguments are its name in the script, path, flags and mode.
func openFile(r *runner, arg []string) (string, error) {
	fd, err := unix.Open(arg[1], flagBits(openFlags, arg[2])|unix.O_CLOEXEC, octal(arg[3]))
	if err != nil {
		return "", err
	}
	if old, ok := r.open[arg[0]]; ok {
		unix.Close(old)
	}
	r.open[arg[0]] = fd
	return "", nil
}

func closeFile(r *runner, arg []string) (string, error) {
	fd, ok := r.open[arg[0]]
	if !ok {
		return "", unix.EBADF
	}
	delete(r.open, arg[0])
	return "", unix.Close(fd)
}

func count[N int | int64](n N, err error) (string, error) {
	return strconv.FormatInt(int64(n), 10), err
}

func readUpTo(fd int, n int64) (string, error) {
	data := make([]byte, n)
	got, err := unix.Read(fd, data)
	return show(data[:max(got, 0)]), err
}

func pread(fd int, arg []string) (string, error) {
	data := make([]byte, integer(arg[0]))
	n, err := unix.Pread(fd, data, integer(arg[1]))
	return show(data[:max(n, 0)]), err
}

func pwrite(fd int, arg []string) (string, error) {
	return count(unix.Pwrite(fd, []byte(arg[0]), integer(arg[1])))
}

// seek moves the offset relative to "set", "cur" or "end", or to the next "data" or "hole".
func seek(fd int, arg []string) (string, error) {
	whence := slices.Index([]string{"set", "cur", "end", "data", "hole"}, arg[1])
	return count(unix.Seek(fd, integer(arg[0]), whence))
}

// mmapWrite writes through a shared mapping of the file's first page and syncs it.
func mmapWrite(fd int, arg []string) (string, error) {
	page, err := unix.Mmap(fd, 0, unix.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return "", err
	}
	copy(page[integer(arg[1]):], arg[0])
	return "", errors.Join(unix.Msync(page, unix.MS_SYNC), unix.Munmap(page))
}

// via changes to the case's directory on another mount of the same file system. Mount 0 is the first. The number wraps around, so
// it has no effect on a file system with one mount.
func via(r *runner, arg []string) (string, error) {
	n, err := strconv.ParseUint(arg[0], 0, 31)
	need(err)
	return "", unix.Chdir(r.dirs[int(n)%len(r.dirs)])
}

// coarseTick waits for the next tick of the coarse clock, which tmpfs uses for file times, so that later changes get a new time.
// It polls because a clock cannot wake anybody.
func coarseTick() {
	var start unix.Timespec
	need(unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &start))
	for now := start; now == start; {
		time.Sleep(time.Millisecond)
		need(unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now))
	}
}
