// Package listen opens the sockets of bfsd's servers: at which address, in which network namespace, and with how many
// connections. It does not know what is served. Its errors say how to get a free port.
package listen

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"

	"bfsd/internal/base/exit"
)

// TCP opens a listener; what names its purpose in errors.
func TCP(ctx context.Context, what, addr string) (net.Listener, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", addr)
	if err == nil {
		return l, nil
	}
	return nil, listenError(what, addr, err)
}

// listenError adds advice to an error of listening.
func listenError(what, addr string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return exit.With(exit.PortBusy, fmt.Errorf(
			"listening for %s on %s: the port is taken by another program; choose another HOST:PORT, or stop that program (ss -lntup shows it)", what, addr))
	}
	if errors.Is(err, syscall.EACCES) {
		return fmt.Errorf("listening for %s on %s: not permitted; ports below 1024 need root: choose a higher one", what, addr)
	}
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		advice := "if others reach it through NAT, as in clouds, add listen = \"0.0.0.0\" to the replica in cluster.toml"
		if strings.Contains(what, "--") { // the address comes from a flag
			advice = "choose one that ip address shows"
		}
		return fmt.Errorf("listening for %s on %s: this machine has no such address (yet); %s", what, addr, advice)
	}
	if _, port, err := net.SplitHostPort(addr); err != nil || !isPort(port) {
		return fmt.Errorf("listening for %s on %s: want HOST:PORT, with a port from 1 to 65535, such as 127.0.0.1:12049", what, addr)
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Errorf("listening for %s on %s: no address is known for that name; correct it, or use an address that ip address shows: %w", what, addr, err)
	}
	return fmt.Errorf("listening for %s on %s: %w", what, addr, err)
}

func isPort(text string) bool {
	_, err := strconv.ParseUint(text, 10, 16)
	return err == nil
}
