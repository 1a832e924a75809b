package main

import (
	"context"
	"net"
	"os/exec"

	"bfsd/bench/internal/launch"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/netlab"
)

// launcher starts servers on this machine or in the kernel client's private network.
type launcher struct {
	network *kernelclient.Network // nil for this machine
	remote  *netlab.Host          // the host of --network on which servers run; nil: the client's
	host    string
	command func(ctx context.Context, name string, args ...string) *exec.Cmd
	dial    func(ctx context.Context, address string) (net.Conn, error)
}

// localLauncher runs servers on the loopback interface of this machine.
func localLauncher() launcher {
	return launcher{
		host:    loopback.Host(),
		command: launch.Local,
		dial: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
	}
}

// networkLauncher runs servers in a private network.
func networkLauncher(n *kernelclient.Network) launcher {
	return launcher{network: n, host: kernelclient.Address, command: n.Command, dial: n.Dial}
}
