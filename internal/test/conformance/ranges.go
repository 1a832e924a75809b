package conformance

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// opened passes a file to do, and closes it.
func opened(path string, flags int, do func(fd int) (string, error)) (string, error) {
	fd, err := unix.Open(path, flags|unix.O_NONBLOCK|unix.O_CLOEXEC, 0o666)
	if err != nil {
		return "", err
	}
	value, err := do(fd)
	return value, errors.Join(err, unix.Close(fd))
}

// onRange is an operation that changes a file. Its arguments are path, offset and length.
func onRange(call func(fd int, at, length int64) error) op {
	return op{3, func(_ *runner, arg []string) (string, error) {
		at, length := integer(arg[1]), integer(arg[2])
		return opened(arg[0], unix.O_WRONLY, func(fd int) (string, error) { return "", call(fd, at, length) })
	}}
}

func allocate(fd int, at, length int64) error { return unix.Fallocate(fd, 0, at, length) }

func punch(fd int, at, length int64) error {
	return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, length)
}

// fillRange writes a range and nothing else: the client would also send cached zeros around it.
func fillRange(fd int, at, length int64) error {
	if err := unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED); err != nil {
		return err
	}
	_, err := unix.Pwrite(fd, pattern(length), at)
	return err
}

// copyFileRange takes the path and offset of the source, those of the target, and a length.
func copyFileRange(_ *runner, arg []string) (string, error) {
	fromAt, toAt, length := integer(arg[1]), integer(arg[3]), integer(arg[4])
	return opened(arg[0], unix.O_RDONLY, func(from int) (string, error) {
		return opened(arg[2], unix.O_WRONLY, func(to int) (string, error) {
			return count(copyAll(from, fromAt, to, toAt, int(length)))
		})
	})
}

// copyAll copies until length or the end of the source, since one call may copy less.
func copyAll(from int, fromAt int64, to int, toAt int64, length int) (copied int, err error) {
	for copied < length {
		n, err := unix.CopyFileRange(from, &fromAt, to, &toAt, length-copied, 0)
		if err != nil || n == 0 {
			return copied, err
		}
		copied += n
	}
	return copied, nil
}

// extents returns the beginning and end of each range that is no hole.
func extents(fd int) ([][2]int64, error) {
	var all [][2]int64
	for at := int64(0); ; {
		data, err := unix.Seek(fd, at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return all, nil
		}
		hole, errHole := unix.Seek(fd, data, unix.SEEK_HOLE)
		if err := errors.Join(err, errHole); err != nil {
			return nil, err
		}
		if data < at || hole <= data {
			return nil, fmt.Errorf("after %d there are data at %d, and a hole at %d", at, data, hole)
		}
		all, at = append(all, [2]int64{data, hole}), hole
	}
}

func listExtents(path string) (string, error) {
	return opened(path, unix.O_RDONLY, func(fd int) (string, error) {
		all, err := extents(fd)
		return fmt.Sprint(all), err
	})
}
