package transport

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// kernelQueue returns the bytes in the kernel's send queue of a connection, sent or not.
func kernelQueue(c net.Conn) (bytes int) {
	s, ok := c.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return 0
	}
	if raw.Control(func(fd uintptr) { bytes, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) }) != nil || err != nil {
		return 0
	}
	return bytes
}

// unsentMax is how much the kernel buffers of a connection beyond what is on its way. Without a limit it takes megabytes, behind which a
// small message waits for tens of milliseconds on a gigabit link, and for seconds on a slow one. Beside a large read on a gigabit link, a
// small write takes a fifth longer with 256 KiB than with 64, but so little may leave a faster link idle.
const unsentMax = 128 << 10

// limitUnsent applies unsentMax. A connection that refuses it works as well, but less quickly.
func limitUnsent(c net.Conn) {
	s, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := s.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentMax) })
	}
}
