package listen

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// A service that restarts closes its port for a moment. Linux's NFS client meets the closed port at once, and tries again
// only after three seconds. So systemd keeps the socket meanwhile, and connections wait in it: see FileDescriptorStoreMax
// in systemd.service(5), sd_pid_notify_with_fds(3) and sd_listen_fds(3).

const (
	firstKept = 3          // the descriptor of the first socket that systemd passes to a service
	keptName  = "listener" // of each socket, at systemd
)

// Keeper opens ports that stay open while this process restarts, if systemd runs it.
type Keeper struct {
	log  *slog.Logger
	kept []net.Listener
}

// Keep takes over the sockets that systemd has kept at these addresses, and has it close the others, which the service had before.
func Keep(log *slog.Logger, addrs ...string) *Keeper {
	k := &Keeper{log: log}
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return k
	}
	n, err := strconv.Atoi(os.Getenv("LISTEN_FDS"))
	for fd := firstKept; fd < firstKept+n; fd++ {
		file := os.NewFile(uintptr(fd), keptName)
		l, listenErr := net.FileListener(file)
		err = errors.Join(err, listenErr, file.Close())
		if listenErr != nil {
			continue
		}
		if slices.ContainsFunc(addrs, func(addr string) bool { return isAt(l, addr) }) {
			k.kept = append(k.kept, l)
		} else {
			err = errors.Join(err, l.Close())
		}
	}
	if len(k.kept) < n { // systemd removes by name, and all have the same
		err = errors.Join(err, tellSystemd("FDSTOREREMOVE=1\nFDNAME="+keptName))
		for _, l := range k.kept {
			err = errors.Join(err, keep(l))
		}
	}
	if err != nil {
		log.Warn("cannot take over all ports from systemd", "err", err)
	}
	return k
}

// isAt reports whether a listener is the one that TCP opens at addr.
func isAt(l net.Listener, addr string) bool {
	got, ok := l.Addr().(*net.TCPAddr)
	want, err := net.ResolveTCPAddr("tcp", numeric(addr))
	if !ok || err != nil || got.Port != want.Port {
		return false
	}
	return got.IP.Equal(want.IP) || got.IP.IsUnspecified() && (want.IP == nil || want.IP.IsUnspecified())
}

// TCP is like the function TCP, for the addresses given to Keep.
func (k *Keeper) TCP(ctx context.Context, what, addr string) (net.Listener, error) {
	if i := slices.IndexFunc(k.kept, func(l net.Listener) bool { return isAt(l, addr) }); i >= 0 {
		return k.kept[i], nil
	}
	l, err := TCP(ctx, what, addr)
	if err != nil {
		return nil, err
	}
	if err := keep(l); err != nil {
		k.log.Warn("systemd does not keep the port open during restarts: clients wait longer then", "err", err)
	}
	return l, nil
}

// keep gives systemd a copy of a TCP listener's socket.
func keep(l net.Listener) error {
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err != nil {
		return fmt.Errorf("look at the listener's socket: %w", err)
	}
	var told error
	err = raw.Control(func(fd uintptr) {
		told = tellSystemd("FDSTORE=1\nFDNAME="+keptName, int(fd))
	})
	return errors.Join(err, told)
}

// tellSystemd sends a message with descriptors to the systemd that runs this process, if one does.
func tellSystemd(message string, fds ...int) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM, 0)
	if err != nil {
		return fmt.Errorf("reach systemd: %w", err)
	}
	defer unix.Close(socket)
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	if err := unix.Sendmsg(socket, []byte(message), rights, &unix.SockaddrUnix{Name: path}, 0); err != nil {
		return fmt.Errorf("tell systemd: %w", err)
	}
	return nil
}
