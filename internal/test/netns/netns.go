// Package netns makes private network namespaces for processes, sockets and interfaces. Tests and benchmarks use them
// as separate machines with isolated networks.
//
// A [Namespace] has no name and no file: it ends with its last process and descriptor, however the program that made it
// ends. For a network of several namespaces, see package netlab. It needs root, ip(8) (iproute2) and nsenter(1)
// (util-linux). Start reading at Namespace.
package netns

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/resolve"
)

// terminateWait is the time between SIGTERM and SIGKILL for a process of Command.
const terminateWait = 10 * time.Second

// Available returns nil if this machine can probably make namespaces, or else the reason, with the packages to install.
func Available() error {
	if os.Geteuid() != 0 {
		return errors.New("a network namespace needs root: run as root")
	}
	if missing := MissingPackages(); len(missing) > 0 {
		return fmt.Errorf("a network namespace needs packages that are not installed: apt-get install %s", strings.Join(missing, " "))
	}
	return Permitted()
}

// Permitted returns an error if this process may not make a namespace, like root in most containers.
func Permitted() error {
	probe := exec.CommandContext(context.Background(), "/bin/sh", "-c", ":")
	probe.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := probe.Run(); err != nil {
		return fmt.Errorf("making a network namespace: %w", err)
	}
	return nil
}

// MissingPackages lists the Debian packages that this package needs and that are not installed.
func MissingPackages() []string {
	return Missing(map[string]string{"ip": "iproute2", "nsenter": "util-linux"})
}

// Missing takes programs with their Debian packages, and lists the packages of those not found.
func Missing(programs map[string]string) (packages []string) {
	for _, program := range slices.Sorted(maps.Keys(programs)) {
		if _, err := exec.LookPath(program); err != nil {
			packages = append(packages, programs[program])
		}
	}
	return packages
}

// Namespace is a private network namespace. Its methods are safe for concurrent use.
//
// One goroutine stays locked to a thread inside the namespace, and runs everything that must happen there.
type Namespace struct {
	calls  chan func()
	closed chan struct{}
	ended  chan struct{}
	file   *os.File
}

// New makes a namespace with only a loopback interface, which is up. If Available returns an error, so does New.
func New(ctx context.Context) (*Namespace, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	n := &Namespace{calls: make(chan func()), closed: make(chan struct{}), ended: make(chan struct{})}
	started := make(chan error, 1)
	go n.serve(started)
	if err := <-started; err != nil {
		return nil, err
	}
	if err := n.IP(ctx, "link set lo up"); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// serve runs on the namespace's thread until Close. Then the thread returns to the namespace that it came from. If it ended, the kernel
// would terminate all processes that it ever started with a parent-death signal, also those of others (Command).
func (n *Namespace) serve(started chan<- error) {
	defer close(n.ended)
	runtime.LockOSThread()
	home, err := os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()))
	if err != nil {
		started <- fmt.Errorf("open the network namespace of this thread: %w", err)
		return
	}
	defer func() {
		if unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread() // a thread that cannot return must not be used again, so it ends
		}
		home.Close()
	}()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		started <- fmt.Errorf("make a network namespace: %w", err)
		return
	}
	file, err := os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()))
	if err != nil {
		started <- fmt.Errorf("open the new network namespace: %w", err)
		return
	}
	n.file = file
	bypassPacketFilter()
	started <- nil
	for {
		select {
		case call := <-n.calls:
			call()
		case <-n.closed:
			return
		}
	}
}

// bypassPacketFilter keeps frames that cross a bridge of this thread's namespace from the machine's packet filter: a switch has none,
// and the detour costs each packet some processor time. Without the kernel's module for it there is nothing to switch off.
func bypassPacketFilter() {
	for _, family := range []string{"iptables", "ip6tables", "arptables"} {
		_ = os.WriteFile("/proc/sys/net/bridge/bridge-nf-call-"+family, []byte("0"), 0)
	}
}

// Do runs f on the namespace's thread. That thread does not end before this program. So f may start processes with a parent-death
// signal, which the kernel sends when the thread that forked ends.
func (n *Namespace) Do(f func() error) error {
	result := make(chan error, 1)
	select {
	case n.calls <- func() { result <- f() }:
		return <-result
	case <-n.closed:
		return errors.New("the network namespace is closed")
	}
}

// Path names the namespace for programs such as ip(8), while this process lives and until Close.
func (n *Namespace) Path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.file.Fd()) }

// Command is exec.CommandContext for a process inside the namespace. The process keeps its pid when it enters the
// namespace. It gets SIGTERM when ctx ends or this program dies, and SIGKILL ten seconds after ctx ends. It has its own
// process group, so a terminal's Ctrl-C reaches only the program, which can then stop its processes in order.
func (n *Namespace) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + n.Path(), "--", name}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = terminateWait
	return cmd
}

// Listen opens a TCP listener inside the namespace for a server in this process. The host of address must be an IP address.
func (n *Namespace) Listen(ctx context.Context, address string) (net.Listener, error) {
	return open(n, "listen", address, func() (net.Listener, error) { return new(net.ListenConfig).Listen(ctx, "tcp", address) })
}

// Dial opens a TCP connection from inside the namespace, from a reserved port as a mount does. The
// host of address must be an IP address. Dial and Listen calls of a namespace run one at a time:
// give ctx a deadline if the peer may not answer.
func (n *Namespace) Dial(ctx context.Context, address string) (net.Conn, error) {
	return open(n, "dial", address, func() (net.Conn, error) { return resolve.ConnectReserved(ctx, "tcp", address) })
}

func open[S any](n *Namespace, verb, address string, f func() (S, error)) (socket S, err error) {
	err = n.Do(func() (err error) {
		if _, err = netip.ParseAddrPort(address); err != nil {
			return fmt.Errorf("%s inside a network namespace: %w", verb, err)
		}
		socket, err = f()
		return err
	})
	return socket, err
}

// IP runs iproute2 commands ("link add …", without "ip") inside the namespace, in order, in one process.
func (n *Namespace) IP(ctx context.Context, commands ...string) error {
	cmd := n.Command(ctx, "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("set up a network namespace (%s): %w: %s", strings.Join(commands, "; "), err, bytes.TrimSpace(out))
	}
	return nil
}

// Closed reports whether Close was called.
func (n *Namespace) Closed() bool {
	select {
	case <-n.closed:
		return true
	default:
		return false
	}
}

// Close releases the namespace; a second call does nothing. The caller has to stop the processes started with Command:
// the namespace lives as long as one of them.
func (n *Namespace) Close() error {
	if n.Closed() {
		return nil
	}
	close(n.closed)
	<-n.ended
	return n.file.Close()
}
