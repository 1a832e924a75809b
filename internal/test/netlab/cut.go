package netlab

import (
	"context"
	"fmt"
	"net"
	"slices"

	"bfsd/internal/test/netns"
)

// Cut drops all packets from one host to another, in this direction only, until Heal.
func (l *Lab) Cut(ctx context.Context, from, to *Host) error {
	return l.cut(ctx, []*Host{from}, []*Host{to})
}

// Partition drops all packets between hosts of different groups, in both directions, until Heal. Hosts in no group stay
// connected to all.
func (l *Lab) Partition(ctx context.Context, groups ...[]*Host) error {
	for i, group := range groups {
		others := slices.Delete(slices.Clone(groups), i, i+1)
		if err := l.cut(ctx, group, slices.Concat(others...)); err != nil {
			return err
		}
	}
	return nil
}

// Isolate separates some hosts, which stay connected to each other, from all the rest.
func (l *Lab) Isolate(ctx context.Context, hosts ...*Host) error {
	return l.Partition(ctx, hosts, l.except(hosts))
}

// Deafen drops all packets to a host, until Heal. Its own packets still arrive.
func (l *Lab) Deafen(ctx context.Context, deaf *Host) error {
	return l.cut(ctx, l.except([]*Host{deaf}), []*Host{deaf})
}

// except lists all other hosts, the hub included.
func (l *Lab) except(hosts []*Host) []*Host {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.hosts), func(h *Host) bool { return slices.Contains(hosts, h) })
}

// Heal ends all cuts.
func (l *Lab) Heal(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.hosts {
		if len(h.heal) == 0 {
			continue
		}
		if err := h.IP(ctx, h.heal...); err != nil {
			return fmt.Errorf("end the cuts of %v: %w", h.Address, err)
		}
		h.heal = nil
	}
	return nil
}

// cut drops the packets from each sender to each receiver, with one process for each sender.
func (l *Lab) cut(ctx context.Context, senders, receivers []*Host) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, from := range senders {
		var commands []string
		for _, to := range receivers {
			commands = append(commands, from.neighbour(to, holeMAC))
			from.heal = append(from.heal, from.neighbour(to, to.mac))
		}
		if err := from.IP(ctx, commands...); err != nil {
			return fmt.Errorf("cut %v off: %w", from.Address, err)
		}
	}
	return nil
}

// hardwareAddress returns the MAC address of an interface inside a namespace.
func hardwareAddress(ns *netns.Namespace, device string) (mac string, err error) {
	err = ns.Do(func() error {
		i, err := net.InterfaceByName(device)
		if err != nil {
			return fmt.Errorf("find the hardware address of %s: %w", device, err)
		}
		mac = i.HardwareAddr.String()
		return nil
	})
	return mac, err
}
