package callers

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// socket is a line in a table of /proc/net. Netlink would find one faster, but the services' units
// forbid it, and it needs modules that a kernel may lack.
type socket struct {
	local, remote netip.AddrPort
	uid           uint32
	inode         uint64
}

// open reports whether a program or the kernel still holds the socket. Otherwise uid means nothing.
func (s socket) open() bool { return s.inode != 0 }

// sockets lists those of "tcp" or "udp" with a local port, in the namespace of the calling thread.
// A socket of IPv6 can speak IPv4, so both tables count.
func sockets(protocol string, port uint16) iter.Seq2[socket, error] {
	return func(yield func(socket, error) bool) {
		for _, name := range []string{protocol, protocol + "6"} {
			table, err := os.Open("/proc/thread-self/net/" + name)
			if name != protocol && errors.Is(err, os.ErrNotExist) { // the kernel has no IPv6
				return
			}
			if err != nil {
				yield(socket{}, err)
				return
			}
			more := scan(table, port, yield)
			table.Close()
			if !more {
				return
			}
		}
	}
}

func scan(table *os.File, port uint16, yield func(socket, error) bool) (more bool) {
	wanted := fmt.Appendf(nil, ":%04X ", port)
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		if !bytes.Contains(lines.Bytes(), wanted) {
			continue
		}
		s, err := parseSocket(lines.Text())
		if err == nil && s.local.Port() != port {
			continue
		}
		if !yield(s, err) {
			return false
		}
	}
	return lines.Err() == nil || yield(socket{}, lines.Err())
}

func parseSocket(line string) (s socket, err error) {
	const local, remote, uid, inode = 1, 2, 7, 9 // columns
	f := strings.Fields(line)
	if len(f) <= inode {
		return s, fmt.Errorf("the table of sockets has the short line %q", line)
	}
	var errs [4]error
	var user uint64
	s.local, errs[0] = parseAddress(f[local])
	s.remote, errs[1] = parseAddress(f[remote])
	user, errs[2] = strconv.ParseUint(f[uid], 10, 32)
	s.inode, errs[3] = strconv.ParseUint(f[inode], 10, 64)
	s.uid = uint32(user)
	return s, errors.Join(errs[:]...)
}

// parseAddress reads HOST:PORT in hexadecimal, where the host consists of words in the machine's
// byte order.
func parseAddress(text string) (netip.AddrPort, error) {
	hostText, portText, _ := strings.Cut(text, ":")
	words, hostErr := hex.DecodeString(hostText)
	port, portErr := strconv.ParseUint(portText, 16, 16)
	for w := words; len(w) >= 4; w = w[4:] {
		binary.NativeEndian.PutUint32(w, binary.BigEndian.Uint32(w))
	}
	host, ok := netip.AddrFromSlice(words)
	if hostErr != nil || portErr != nil || !ok {
		return netip.AddrPort{}, fmt.Errorf("the table of sockets has the address %q", text)
	}
	return netip.AddrPortFrom(host.Unmap(), uint16(port)), nil
}
