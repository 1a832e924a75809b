package transport

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// withSocket calls use with the descriptor of a connection, unless it has none or is closed.
func withSocket(c net.Conn, use func(fd int)) {
	if s, ok := c.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { use(int(fd)) })
		}
	}
}

// kernelQueue returns the bytes in the kernel's send queue of a connection, sent or not.
func kernelQueue(c net.Conn) (bytes int) {
	withSocket(c, func(fd int) { bytes, _ = unix.IoctlGetInt(fd, unix.SIOCOUTQ) }) // 0 after an error
	return bytes
}

// kernelDelivered counts the segments that the peer's machine has confirmed, also those behind a lost one.
func kernelDelivered(c net.Conn) (segments uint64, known bool) {
	withSocket(c, func(fd int) {
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			segments = uint64(info.Delivered)
		}
	})
	return segments, segments > 0 // the handshake counts, from Linux 4.18 on
}

// kernelRoundTrip returns the shortest recent round trip of a connection; 0: unknown.
func kernelRoundTrip(c net.Conn) (trip time.Duration) {
	withSocket(c, func(fd int) {
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			trip = time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond
		}
	})
	return trip
}

// unsentMax is how much the kernel buffers of a connection beyond what is on its way. Without a limit it takes megabytes, behind which a
// small message waits for tens of milliseconds on a gigabit link, and for seconds on a slow one. Beside a large read on a gigabit link, a
// small write takes a fifth longer with 256 KiB than with 64, but so little may leave a faster link idle.
const unsentMax = 128 << 10

// limitUnsent applies unsentMax. A connection that refuses it works as well, but less quickly.
func limitUnsent(c net.Conn) {
	withSocket(c, func(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentMax) })
}
