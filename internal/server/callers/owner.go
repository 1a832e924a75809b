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
	errUnmapped  = errors.New("the user may be outside this user namespace")
)

// sender is the socket from which a call came. Its methods look at the network namespace of the
// calling thread.
type sender struct {
	from, to netip.AddrPort
	conn     net.Conn // the server's end; nil for a datagram
}

// locate reports whether the sender has a reserved port of this machine, or returns errElsewhere.
// The user can close the socket at any moment, so the address decides where it is.
func (s sender) locate() (reserved bool, err error) {
	here, err := isOwn(s.from.Addr())
	if err != nil {
		return false, err
	}
	forged := s.conn == nil && s.to.Addr().IsLoopback() // by IPv6 any user can send from any address
	if !here && !forged {
		return false, errElsewhere
	}
	return isReserved(s.from.Port())
}

// owner returns the user of a socket on this machine. A socket that is not found is an error.
func (s sender) owner() (uint32, error) {
	uid, err := s.find()
	if err != nil {
		return 0, err
	}
	return uid, checkMapped(uid)
}

func (s sender) find() (uint32, error) {
	if s.conn == nil {
		return s.findDatagram()
	}
	return s.findConnection()
}

func (s sender) findConnection() (uint32, error) {
	// A server that stops closes its connections, and waits for all that have queued for a scan.
	if err := control(s.conn, func(uintptr) {}); err != nil {
		return 0, err
	}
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
	var peerErr error
	err := control(nc, func(fd uintptr) { _, peerErr = syscall.Getpeername(int(fd)) })
	return errors.Join(err, peerErr)
}

// control calls f with a connection's descriptor. It fails if the server has closed that.
func control(nc net.Conn, f func(fd uintptr)) error {
	raw, err := nc.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(f)
}

func (s sender) findDatagram() (uint32, error) {
	firstEphemeral, err := setting("net/ipv4/ip_local_port_range", 32768)
	if err != nil {
		return 0, err
	}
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
		if !connected && int(s.from.Port()) < firstEphemeral {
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
func isReserved(port uint16) (bool, error) {
	if port >= reservedEnd {
		return false, nil
	}
	end, err := setting("net/ipv4/ip_unprivileged_port_start", reservedEnd)
	if errors.Is(err, os.ErrPermission) { // a security module hides it, so the owner must decide
		return false, nil
	}
	return int(port) < end, err
}

// checkMapped returns errUnmapped for the id that the kernel shows for all users outside this
// process's user namespace. A user inside may have that id too, even the server's own.
func checkMapped(uid uint32) error {
	text, err := os.ReadFile("/proc/self/uid_map")
	if errors.Is(err, os.ErrNotExist) { // the kernel has no user namespaces
		return nil
	}
	if err != nil {
		return err
	}
	if slices.Equal(strings.Fields(string(text)), []string{"0", "0", "4294967295"}) {
		return nil
	}
	overflow, err := setting("kernel/overflowuid", nobody)
	if err == nil && int(uid) == overflow {
		return errUnmapped
	}
	return err
}

// setting returns the first number of a sysctl, or the usual value if the kernel lacks it. IPv6
// obeys the settings of IPv4's ports.
func setting(name string, usual int) (int, error) {
	text, err := os.ReadFile("/proc/sys/" + name)
	if errors.Is(err, os.ErrNotExist) {
		return usual, nil
	}
	if err != nil {
		return 0, err
	}
	first, _, _ := strings.Cut(strings.TrimSpace(string(text)), "\t")
	return strconv.Atoi(first)
}
