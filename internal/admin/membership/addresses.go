package membership

import (
	"fmt"
	"net"
	"strconv"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/listen"
)

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// hostOf returns the host of a valid address, and "" for none.
func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// portOf returns the port of a valid address, and 0 for none.
func portOf(addr string) int {
	_, text, _ := net.SplitHostPort(addr)
	port, _ := strconv.Atoi(text)
	return port
}

func onLoopback(addr string) bool { return listen.IsLoopback(hostOf(addr)) }

// isHere reports whether an address has an IP address of this machine.
func isHere(addr string) bool { return onLoopback(addr) || checkOwn(hostOf(addr)) == nil }

// reaches refuses a group of which only a part is on loopback.
func (c Change) reaches(now group) error {
	for _, host := range c.Hosts {
		for i, r := range now {
			switch local := listen.IsLoopback(host); {
			case local && !onLoopback(r.Peer):
				return usagef("replicas on other machines cannot reach %s: name the machine as they know it", host)
			case !local && onLoopback(r.Peer):
				return usagef("%s cannot reach replica %d at %s: bfsd member move takes a cluster from loopback to other machines", host, i, r.Peer)
			}
		}
	}
	return nil
}

// leaveLoopback gives this machine's replicas an address that the hosts reach. NFS, which needs no
// key, stays on loopback.
func (c Change) leaveLoopback(now group) (group, error) {
	here, err := c.ownAddress()
	if err != nil {
		return nil, err
	}
	next := now.staying()
	for i := range next {
		r := &next[i]
		r.Peer = address(here, portOf(r.Peer))
		if r.Status != "" {
			r.Status = address(here, portOf(r.Status))
		}
		if listen.IsLoopback(r.Listen) {
			r.Listen = ""
		}
	}
	return next, nil
}

func (c Change) ownAddress() (here string, err error) {
	if c.Address != "" {
		return c.Address, checkOwn(c.Address)
	}
	for _, host := range c.Hosts {
		from, err := sourceFor(host)
		if err != nil {
			return "", fmt.Errorf("finding this machine's route to %s: %w", host, err)
		}
		if here != "" && from != here {
			return "", usagef("this machine reaches some hosts from %s, and %s from %s: --address names the one that all of them reach", here, host, from)
		}
		here = from
	}
	return here, checkOwn(here)
}

// sourceFor returns the address from which this machine reaches a host. Connecting by UDP sends
// nothing.
func sourceFor(host string) (string, error) {
	to, err := net.ResolveUDPAddr("udp", address(host, usualPort))
	if err != nil {
		return "", err
	}
	conn, err := net.DialUDP("udp", nil, to)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return hostOf(conn.LocalAddr().String()), nil
}

func checkOwn(host string) error {
	ip := net.ParseIP(host)
	if ip == nil || ip.IsLoopback() || ip.IsUnspecified() {
		return usagef("--address must be an IP address at which the hosts reach this machine, and %s is none", terminal.Quote(host))
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: ip})
	if err != nil {
		return usagef("--address %s is no address of this machine: %w", host, err)
	}
	return l.Close()
}
