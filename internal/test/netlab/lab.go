// Package netlab simulates a network for distributed tests on one machine. Each host is a network namespace with one
// address on a shared switch, and tests can drop packets between hosts.
//
// [Lab.Cut] drops packets silently, like a broken wire or a misconfigured switch: no socket closes, no interface goes
// down, and no error comes back. TCP connections across the cut stay open and keep sending. A cut affects one direction
// between one pair of hosts; [Lab.Partition] and [Lab.Isolate] consist of cuts.
//
//	lab, err := netlab.New(ctx, netip.MustParsePrefix("10.7.0.1/24"))
//	defer lab.Close()
//	a, err := lab.AddHost(ctx, netip.MustParseAddr("10.7.0.11"))
//	server := a.Command(ctx, "bfsd", "replica", …)
//	err = lab.Isolate(ctx, a)
//	err = lab.Heal(ctx)
//
// [On] makes a lab with an existing switch, such as that of a kernel client's network.
//
// Every host knows the others' hardware addresses from permanent neighbour entries (no ARP). A cut replaces one entry
// with the address of an interface that leads nowhere. That works without packet filters and traffic control, which
// many kernels lack, and affects established connections at once. Packets in flight still arrive.
//
// Nothing has to be cleaned up: namespaces and interfaces end with the processes that use them. The package knows
// nothing of the programs in the lab. Start reading at Lab.
package netlab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"

	"bfsd/internal/test/netns"
)

const (
	hostsMax = 200
	// hole is a port of the switch that leads nowhere, and holeMAC its address.
	hole    = "hole"
	holeMAC = "02:00:00:00:ff:ff"
	// hostInterface is the name of each host's interface, in the host's own namespace.
	hostInterface = "eth0"
)

// Host is one machine of a lab.
type Host struct {
	*netns.Namespace
	Address netip.Addr

	number int
	mac    string
	device string   // its interface on the lab's network
	heal   []string // the commands that end its cuts
}

// Interface returns the name and the hardware address of the host's interface.
func (h *Host) Interface() (name, mac string) { return h.device, h.mac }

// Lab is a switch with hosts. Its methods may be called from many goroutines.
type Lab struct {
	hub    *Host
	bridge string
	bits   int  // of the network prefix
	own    bool // the hub's namespace is the lab's to close

	mu    sync.Mutex
	hosts []*Host     // the hub first
	slow  *slowSwitch // nil: no delay
}

// New makes a lab: a namespace with a switch that has the given address and network. Close ends it.
func New(ctx context.Context, address netip.Prefix) (*Lab, error) {
	ns, err := netns.New(ctx)
	if err != nil {
		return nil, fmt.Errorf("make a lab: %w", err)
	}
	const bridge = "switch"
	if err := ns.IP(ctx, "link add "+bridge+" type bridge", fmt.Sprintf("addr add %v dev %s", address, bridge), "link set "+bridge+" up"); err != nil {
		return nil, errors.Join(fmt.Errorf("make a lab: %w", err), ns.Close())
	}
	l, err := On(ctx, ns, bridge, address)
	if err != nil {
		return nil, errors.Join(err, ns.Close())
	}
	l.own = true
	return l, nil
}

// On makes a lab with an existing switch: bridge is an interface of the namespace and has the given address and
// network. Close does not end that namespace.
func On(ctx context.Context, ns *netns.Namespace, bridge string, address netip.Prefix) (*Lab, error) {
	mac, err := hardwareAddress(ns, bridge)
	if err != nil {
		return nil, fmt.Errorf("make a lab: %w", err)
	}
	hub := &Host{Namespace: ns, Address: address.Addr(), mac: mac, device: bridge}
	l := &Lab{hub: hub, bridge: bridge, bits: address.Bits(), hosts: []*Host{hub}}
	if err := ns.IP(
		ctx,
		"link set "+bridge+" address "+mac, // else it changes with the connected interfaces
		"link add "+hole+" type veth peer name "+hole+"-end",
		"link set "+hole+" master "+bridge+" up",
		"link set "+hole+"-end arp off up",
	); err != nil {
		return nil, fmt.Errorf("make a lab: %w", err)
	}
	// The switch would flood frames for an unknown address to every port.
	if out, err := ns.Command(ctx, "bridge", "fdb", "add", holeMAC, "dev", hole, "master", "static").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("make a lab: %w: %s", err, out)
	}
	return l, nil
}

// Hub is the lab's first host, in the switch's own namespace: a good place for gateways and tests.
func (l *Lab) Hub() *Host { return l.hub }

// AddHost connects a new host with an address of the lab's network. Earlier cuts do not affect it.
func (l *Lab) AddHost(ctx context.Context, address netip.Addr) (*Host, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.hosts) > hostsMax {
		return nil, fmt.Errorf("add host %v to a lab: it has its %d hosts", address, hostsMax)
	}
	for _, other := range l.hosts {
		if other.Address == address {
			return nil, fmt.Errorf("add host %v to a lab: there is one with that address", address)
		}
	}
	ns, err := netns.New(ctx)
	if err != nil {
		return nil, fmt.Errorf("add host %v to a lab: %w", address, err)
	}
	number := len(l.hosts)
	h := &Host{
		Namespace: ns, Address: address, number: number, mac: fmt.Sprintf("02:00:00:00:01:%02x", number), device: hostInterface,
	}
	if err := l.plug(ctx, h); err != nil {
		return nil, errors.Join(fmt.Errorf("add host %v to a lab: %w", address, err), ns.Close())
	}
	l.hosts = append(l.hosts, h)
	return h, nil
}

// plug connects a host to the switch, and exchanges neighbour entries with the other hosts.
func (l *Lab) plug(ctx context.Context, h *Host) error {
	port := fmt.Sprintf("host%d", h.number)
	if err := l.hub.IP(
		ctx,
		"link add "+port+" type veth peer name "+h.device+" address "+h.mac+" netns "+h.Path(),
		"link set "+port+" master "+l.bridge+" up",
	); err != nil {
		return err
	}
	commands := []string{fmt.Sprintf("addr add %v/%d dev %s", h.Address, l.bits, h.device), "link set " + h.device + " up"}
	for _, other := range l.hosts {
		commands = append(commands, h.neighbour(other, other.mac))
		if err := other.IP(ctx, other.neighbour(h, h.mac)); err != nil {
			return err
		}
	}
	return h.IP(ctx, commands...)
}

// neighbour is the command that makes h send packets for other to a hardware address.
func (h *Host) neighbour(other *Host, mac string) string {
	return fmt.Sprintf("neigh replace %v lladdr %s nud permanent dev %s", other.Address, mac, h.device)
}

// Close releases the namespaces. The caller has to stop the processes: a namespace lives as long as one of its
// processes.
func (l *Lab) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	if l.slow != nil {
		l.slow.close()
		l.slow = nil
	}
	for _, h := range l.hosts[1:] {
		errs = append(errs, h.Close())
	}
	l.hosts = l.hosts[:1]
	if l.own {
		errs = append(errs, l.hub.Close())
	}
	return errors.Join(errs...)
}
