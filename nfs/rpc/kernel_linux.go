package rpc

import (
	"net"

	"golang.org/x/sys/unix"
)

// ackedBytes returns how many bytes the peer of a TCP connection has acknowledged so far.
func ackedBytes(nc net.Conn) (n uint64, ok bool) {
	info := tcpInfo(nc)
	if info == nil {
		return 0, false
	}
	return info.Bytes_acked, true
}

// closedByPeer reports whether the peer has ended its stream in order, even if that end has not been read.
func closedByPeer(nc net.Conn) bool {
	info := tcpInfo(nc)
	return info != nil && info.State == unix.BPF_TCP_CLOSE_WAIT
}

// tcpInfo returns the state of a TCP connection (tcp(7), TCP_INFO), or nil.
func tcpInfo(nc net.Conn) *unix.TCPInfo {
	tcp, isTCP := nc.(*net.TCPConn)
	if !isTCP {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	var info *unix.TCPInfo
	if raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }) != nil || err != nil {
		return nil
	}
	return info
}

// unreadBytes returns how many bytes have arrived on a TCP connection and were not read (tcp(7), SIOCINQ).
func unreadBytes(nc net.Conn) uint64 {
	tcp, isTCP := nc.(*net.TCPConn)
	if !isTCP {
		return 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0
	}
	n := 0
	if raw.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.TIOCINQ) }) != nil || err != nil {
		return 0
	}
	return uint64(max(0, n))
}
