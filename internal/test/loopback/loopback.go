// Package loopback gives test servers addresses that nothing else on the machine uses.
//
// A test that must know an address before the server listens on it cannot ask the kernel for a free port and release
// it: in between, an outgoing connection or another test's server may take it, and the kernel may return it twice. On
// Linux all of 127.0.0.0/8 is local, so each process uses its own address there; outgoing connections come from
// 127.0.0.1.
package loopback

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
)

// Ports hands out ports from firstPort to lastPort, and then starts again.
const (
	firstPort = 13000 // above bfsd's default ports, which tests use without asking
	lastPort  = 65000
)

var handedOut atomic.Uint32

// Host is this process's own loopback address, or 127.0.0.1 on systems that have no other.
func Host() string {
	if runtime.GOOS != "linux" {
		return "127.0.0.1"
	}
	pid := os.Getpid() // below 2^22
	return net.IPv4(127, byte(64|pid>>16), byte(pid>>8), byte(pid)).String()
}

// Ports finds n consecutive free ports on Host, and returns them to no other caller in this process.
func Ports(n int) (first int, err error) {
	for range 1000 {
		first = firstPort + int(handedOut.Add(uint32(n))-uint32(n))%(lastPort-firstPort-n)
		if free(first, n) {
			return first, nil
		}
	}
	return 0, fmt.Errorf("finding %d free ports in a row on %s: none in 1000 tries", n, Host())
}

func free(first, n int) bool {
	for port := first; port < first+n; port++ {
		l, err := net.Listen("tcp", net.JoinHostPort(Host(), strconv.Itoa(port))) //nolint:noctx // an address, no name to look up
		if err != nil {
			return false
		}
		l.Close()
	}
	return true
}
