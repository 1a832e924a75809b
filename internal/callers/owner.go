package callers

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

var (
	errElsewhere = errors.New("the address is another machine's")
	errNoOwner   = errors.New("no open socket has that address")
	errShared    = errors.New("several users may have sent from that port")
)

// sender is the socket from which a call came. Its methods look at the network namespace of the
// calling thread.
type sender struct {
	from, to netip.AddrPort
	conn     net.Conn // the server's end; nil for a datagram
}

// owner returns the user of the socket, or errElsewhere. The user can close the socket at any
// moment, so the address decides whether it is on this machine, and a socket that is not found is
// an error.
func (s sender) owner() (uint32, error) {
	here, err := isOwn(s.from.Addr())
	if err != nil {
		return 0, err
	}
	forged := s.conn == nil && s.to.Addr().IsLoopback() // by IPv6 any user can send from any address
	if !here && !forged {
		return 0, errElsewhere
	}
	uid, err := s.find()
	// Root and the kernel also call through address translation, or from outside the server's user
	// namespace. Their port then tells what the table does not.
	if (err != nil || isUnmapped(uid)) && isReserved(s.from.Port()) {
		return 0, nil
	}
	return uid, err
}

func (s sender) find() (uint32, error) {
	if s.conn == nil {
		return s.findDatagram()
	}
	return s.findConnection()
}

func (s sender) findConnection() (uint32, error) {
	// The kernel prints a line without a lock, and shows user 0 from the moment at which the socket
	// is closed. A socket that is still open in a second scan was open during the first.
	var seen []socket
	const scansMax = 4 // a scan can miss a socket while others come and go
	for range scansMax {
		for found, err := range sockets("tcp", s.from.Port()) {
			if err != nil {
				return 0, err
			}
			if !found.open() || !same(found.local, s.from) || !same(found.remote, s.to) {
				continue
			}
			if slices.Contains(seen, found) {
				return found.uid, stillConnected(s.conn)
			}
			seen = append(seen, found)
			break
		}
	}
	return 0, errNoOwner
}

// stillConnected fails after a reset. The data that came before it can still be read, while another
// user's socket may have got the addresses.
func stillConnected(nc net.Conn) error {
	raw, err := nc.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	var peerErr error
	err = raw.Control(func(fd uintptr) { _, peerErr = syscall.Getpeername(int(fd)) })
	return errors.Join(err, peerErr)
}

func (s sender) findDatagram() (uint32, error) {
	var users []uint32
	for found, err := range sockets("udp", s.from.Port()) {
		if err != nil {
			return 0, err
		}
		bound := found.local.Addr().IsUnspecified() || same(found.local, s.from)
		connected := found.remote.Port() != 0
		if !found.open() || !bound || (connected && !same(found.remote, s.to)) {
			continue
		}
		// Daemons such as avahi let anybody bind their well-known port, too. A user could send from
		// it, close the socket, and leave only the daemon's to be found.
		if !connected && int(s.from.Port()) < setting("ip_local_port_range", 32768) && !isReserved(s.from.Port()) {
			return 0, errShared
		}
		users = append(users, found.uid)
	}
	users = slices.Compact(users)
	switch len(users) {
	case 0:
		return 0, errNoOwner
	case 1:
		return users[0], nil
	}
	return 0, errShared
}

// same ignores zones, which the tables lack.
func same(listed, a netip.AddrPort) bool {
	return listed.Port() == a.Port() && listed.Addr() == a.Addr().WithZone("")
}

// isOwn reports whether an address is this machine's. It connects a UDP socket, which sends
// nothing. A list of the interfaces would need netlink, which the services' units forbid.
func isOwn(a netip.Addr) (bool, error) {
	if a.IsLoopback() {
		return true, nil
	}
	const discard = 9
	// A bind alone proves nothing where ip_nonlocal_bind is set. But IPv4 connects only from an own
	// address, and IPv6 chooses an own destination as the source.
	var from *net.UDPAddr
	if a.Is4() {
		from = net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 0))
	}
	probe, err := net.DialUDP("udp", from, net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, discard)))
	errno, _ := errors.AsType[syscall.Errno](err)
	switch errno {
	case syscall.EADDRNOTAVAIL, syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.EINVAL:
		return false, nil
	default:
	}
	if err != nil {
		return false, fmt.Errorf("asking whether the address is this machine's: %w", err)
	}
	defer probe.Close()
	return probe.LocalAddr().(*net.UDPAddr).AddrPort().Addr().WithZone("") == a.WithZone(""), nil
}

// isReserved reports whether it takes a privilege to open a port. Containers often reserve none.
func isReserved(port uint16) bool {
	return int(port) < min(setting("ip_unprivileged_port_start", reservedEnd), reservedEnd)
}

// isUnmapped reports whether uid may stand for any user outside this process's user namespace.
func isUnmapped(uid uint32) bool {
	if uid != nobody {
		return false
	}
	text, err := os.ReadFile("/proc/self/uid_map")
	return err == nil && !slices.Equal(strings.Fields(string(text)), []string{"0", "0", "4294967295"})
}

// setting returns the first number of a setting of IPv4, which IPv6 obeys too. If the kernel lacks
// it, that is the usual value; after another error it is 0.
func setting(name string, usual int) int {
	text, err := os.ReadFile("/proc/sys/net/ipv4/" + name)
	if errors.Is(err, os.ErrNotExist) {
		return usual
	}
	first, _, _ := strings.Cut(strings.TrimSpace(string(text)), "\t")
	n, _ := strconv.Atoi(first)
	return n
}
