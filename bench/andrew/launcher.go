package main

import (
	"context"
	"net"
	"os/exec"
	"syscall"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/netlab"
)

// launcher starts servers on this machine or in the kernel client's private network.
type launcher struct {
	network *kernelclient.Network // nil for this machine
	remote  *netlab.Host          // the host of --network on which servers run; nil: the client's
	host    string
	port    func(ctx context.Context) (int, error)
	command func(ctx context.Context, name string, args ...string) *exec.Cmd
	dial    func(ctx context.Context, address string) (net.Conn, error)
}

// stopTimeout is the time that a server has to end.
const stopTimeout = 20 * time.Second

// localLauncher runs servers on the loopback interface of this machine.
func localLauncher() launcher {
	return launcher{
		host: loopback.Host(),
		port: func(context.Context) (int, error) {
			const roomForReplicas = 50
			return loopback.Ports(roomForReplicas)
		},
		command: func(ctx context.Context, name string, args ...string) *exec.Cmd {
			cmd := exec.CommandContext(ctx, name, args...)
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
			cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
			cmd.WaitDelay = stopTimeout
			return cmd
		},
		dial: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
	}
}

// nfsPort is always free in a private network.
const nfsPort = 2049

func networkLauncher(n *kernelclient.Network) launcher {
	return launcher{
		network: n,
		host:    kernelclient.Address,
		port:    func(context.Context) (int, error) { return nfsPort, nil },
		command: n.Command,
		dial:    n.Dial,
	}
}
