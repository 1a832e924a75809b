package main

import (
	"context"
	"net"
	"net/netip"
	"os/exec"
	"strconv"

	"bfsd/bench/internal/launch"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/netlab"
)

// command prepares a process on some host.
type command func(ctx context.Context, name string, args ...string) *exec.Cmd

// network says where a group's processes run.
type network struct {
	peers   []string  // the servers' addresses
	servers []command // in the same order
	clients command
	lab     *netlab.Lab // nil on loopback
}

// useLoopback puts all processes on this machine's own network.
func (n *network) useLoopback(servers int) error {
	port, err := loopback.Ports(servers)
	if err != nil {
		return err
	}
	for id := range servers {
		n.peers = append(n.peers, net.JoinHostPort(loopback.Host(), strconv.Itoa(port+id)))
		n.servers = append(n.servers, launch.Local)
	}
	n.clients = launch.Local
	return nil
}

// useLab gives each server, and the clients, a network namespace. Its switch can delay packets,
// which the replicas' measurements of round trips then see, too. A proxy would hide them.
func (n *network) useLab(ctx context.Context, servers int) (err error) {
	const port = 12050
	hub := netip.MustParsePrefix("10.7.0.1/24")
	n.lab, err = netlab.New(ctx, hub)
	if err != nil {
		return err
	}
	address := hub.Addr()
	for range servers {
		address = address.Next()
		host, err := n.lab.AddHost(ctx, address)
		if err != nil {
			return err
		}
		n.peers = append(n.peers, netip.AddrPortFrom(address, port).String())
		n.servers = append(n.servers, host.Command)
	}
	n.clients = n.lab.Hub().Command
	return nil
}

// connect makes the group's network.
func (g *group) connect(ctx context.Context) error {
	if g.latency == 0 {
		return g.network.useLoopback(len(g.servers))
	}
	if err := g.network.useLab(ctx, len(g.servers)); err != nil {
		return err
	}
	return g.network.lab.Delay(ctx, g.latency)
}

func (n *network) close() error {
	if n.lab == nil {
		return nil
	}
	return n.lab.Close()
}
