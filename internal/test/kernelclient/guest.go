package kernelclient

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	"bfsd/internal/base/child"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/race"
)

// Kind is the kernel whose NFS client a guest uses.
type Kind string

// The kinds of guest.
const (
	Auto   Kind = ""       // Native where possible, else UML
	Native Kind = "native" // this machine's kernel
	UML    Kind = "uml"    // Linux 6.1 as a process: user-mode Linux
	VM     Kind = "vm"     // the newest Linux of Debian, 6.12 or later, in a virtual machine
)

// GuestOptions configures a guest. The zero value is usable.
type GuestOptions struct {
	Kind Kind
	// MemoryMiB is the memory of a guest with a kernel of its own, including its page cache. Default: 1024.
	MemoryMiB int
	// CPUs is the number of a VM's CPUs; other kinds ignore it. Default: 1.
	CPUs int
	// BootTimeout bounds the time of a boot until the guest answers; see StartGuest. Default: one minute; four for a VM.
	BootTimeout time.Duration
	// Modules are kernel modules for such a guest, in addition to those of the NFS client, such as "nfsd".
	Modules []string
	// Host puts a guest that is no VM behind the link of a lab's host; nil: on the network's bridge.
	// The lab must be joined to that bridge.
	Host *netlab.Host
	// Wrap may change the guest's process before it starts.
	Wrap func(*exec.Cmd)
	// HangGrace is how long a guest may take to end a cancelled request before it counts as hung and is killed. Default: ten
	// seconds.
	HangGrace time.Duration
	// SilenceMax is how long a guest may leave TCP keep-alives unanswered before it counts as frozen. Default: one minute;
	// minimum: four seconds.
	SilenceMax time.Duration

	interruptInterval time.Duration // see repeatInterrupts; the default is right for everything but its test
}

const (
	defaultMemoryMiB   = 1024
	defaultBootTimeout = time.Minute
	bootsMax           = 4 // a boot can hang on a busy machine, and so can the next one
	defaultHangGrace   = 10 * time.Second
	consoleLinesInFail = 40
	queuedFrames       = 64
)

// Job is a program to run in the guest.
type Job struct {
	Args  []string `json:"args"`            // program and arguments
	Dir   string   `json:"dir,omitempty"`   // working directory; empty means /
	Env   []string `json:"env,omitempty"`   // added to the agent's environment
	Stdin []byte   `json:"stdin,omitempty"` // the whole input
	// UID, GID and Groups are the credentials of the process, and thus of its NFS calls. Zero is root.
	UID    uint32   `json:"uid,omitempty"`
	GID    uint32   `json:"gid,omitempty"`
	Groups []uint32 `json:"groups,omitempty"`
}

// Guest is a running NFS client machine. It is safe for concurrent use.
type Guest struct {
	network *Network
	options GuestOptions
	number  int            // last byte of its address
	umlDir  string         // where user-mode Linux keeps its pid file and console socket
	process *child.Process // its output is the console; nil before the start
	files   *child.Process // serves the host's files to a virtual machine; otherwise nil
	conn    net.Conn
	frames  frameWriter
	life    context.Context // ends when requests can no longer be answered; its cause says why
	endLife context.CancelCauseFunc
	ending  chan struct{} // closed when the guest is to be powered off, which stops repeatInterrupts

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]*pending
	mounts  int
	killed  error     // why the host killed it
	ends    sync.Once // closes ending
}

type pending struct {
	frames chan response
	gone   chan struct{} // closed when frames has no reader any more
}

// StartGuest boots a guest and waits until it answers. A boot that hangs is reported on standard error and repeated.
func (n *Network) StartGuest(ctx context.Context, options GuestOptions) (*Guest, error) {
	options.MemoryMiB = cmp.Or(options.MemoryMiB, defaultMemoryMiB)
	if options.Kind == VM {
		options.BootTimeout = cmp.Or(options.BootTimeout, 4*defaultBootTimeout)
	}
	options.BootTimeout = cmp.Or(options.BootTimeout, defaultBootTimeout)
	options.HangGrace = cmp.Or(options.HangGrace, defaultHangGrace)
	options.interruptInterval = cmp.Or(options.interruptInterval, defaultInterruptInterval)
	options.SilenceMax = max(cmp.Or(options.SilenceMax, defaultSilenceMax), keepAlives*time.Second)
	if options.Kind == Auto {
		options.Kind = UML
		if nativeNFS() {
			options.Kind = Native
		}
	}
	used := int(n.used.Add(1))
	if used > guestsMax {
		return nil, fmt.Errorf("start a guest: the network has had its %d guests", guestsMax)
	}
	return n.startGuest(ctx, options, used+1)
}

// startGuest boots guest number, again if it does not answer.
func (n *Network) startGuest(ctx context.Context, options GuestOptions, number int) (*Guest, error) {
	for boot := 1; ; boot++ {
		g, err := n.bootGuest(ctx, options, number)
		if boot == bootsMax || !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return g, err
		}
		fmt.Fprintf(os.Stderr, "kernelclient: boot %d of %d: %v\n", boot, bootsMax, err)
	}
}

func (n *Network) bootGuest(ctx context.Context, options GuestOptions, number int) (*Guest, error) {
	g := &Guest{
		network: n, options: options, number: number,
		ending: make(chan struct{}), pending: map[uint64]*pending{},
	}
	g.life, g.endLife = context.WithCancelCause(context.Background())
	n.mu.Lock()
	n.guests = append(n.guests, g)
	n.mu.Unlock()
	if options.Kind != Native && race.On {
		if err := buildPlainAgent(ctx, n.plainAgent()); err != nil { // takes minutes on a busy machine, which is no part of the boot
			return nil, errors.Join(fmt.Errorf("start guest %s: %w", g.Address(), err), g.Close())
		}
	}
	if err := g.boot(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start guest %s: %w%s", g.Address(), err, g.consoleTail()), g.Close())
	}
	return g, nil
}

// Address returns the guest's IP address as seen by servers. Native guests share the address of their host.
func (g *Guest) Address() string {
	if g.options.Kind == Native && g.options.Host != nil {
		return g.options.Host.Address.String()
	}
	if g.options.Kind == Native {
		return Address
	}
	return strings.TrimSuffix(Subnet, "0/24") + strconv.Itoa(g.number)
}

// Kind returns the kernel whose NFS client the guest uses.
func (g *Guest) Kind() Kind { return g.options.Kind }

// wire returns the name of the guest's network interface on the host.
func (g *Guest) wire() string { return "guest" + strconv.Itoa(g.number) }

// plug connects a guest to the bridge, unless it is. User-mode Linux has one end of a cable, a virtual machine has a tap. The guest
// answers ARP itself. If the namespace also answered on the guest's interface, other guests would find the bridge at two places.
func (n *Network) plug(ctx context.Context, g *Guest) error {
	if h := g.options.Host; h != nil { // the host sees the guest's packets, and must not pass them on
		return h.Do(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("0"), 0) })
	}
	exists := func() error {
		_, err := net.InterfaceByName(g.wire())
		return err
	}
	if n.Do(exists) == nil {
		return nil
	}
	port := "port" + strconv.Itoa(g.number)
	commands := []string{
		"link add " + port + " type veth peer name " + g.wire(),
		"link set " + g.wire() + " arp off up",
		"link set " + port + " master " + Bridge + " up",
	}
	if g.options.Kind == VM {
		commands = []string{"tuntap add dev " + g.wire() + " mode tap", "link set " + g.wire() + " master " + Bridge + " up"}
	}
	return n.IP(ctx, commands...)
}

func (g *Guest) consoleTail() string {
	var tails []string
	for _, p := range []*child.Process{g.files, g.process} {
		if p != nil {
			tails = append(tails, p.LastWords(consoleLinesInFail))
		}
	}
	if text := strings.TrimSpace(strings.Join(tails, "\n")); text != "" {
		return "\nits console:\n" + text
	}
	return ""
}

func (g *Guest) boot(ctx context.Context) error {
	listener, err := g.network.Listen(ctx, Address+":0")
	if err != nil {
		return err
	}
	defer listener.Close()
	agent := agentSettings{Kind: g.options.Kind, Address: g.Address(), Host: listener.Addr().String()}.String()
	cmd, modules, err := g.command(ctx, agent)
	if err != nil {
		return err
	}
	cmd.WaitDelay = time.Second
	if g.options.Wrap != nil {
		g.options.Wrap(cmd)
	}
	ns := g.network.namespace
	if g.options.Host != nil {
		ns = g.options.Host.Namespace
	}
	if g.process, err = start(ns, "its process", cmd); err != nil {
		g.stopFiles()
		return err
	}
	go g.wait()
	if g.options.Kind == UML {
		go g.repeatInterrupts()
	}
	ctx, cancel := context.WithTimeout(ctx, g.options.BootTimeout)
	defer cancel()
	if err := g.accept(ctx, listener); err != nil {
		return err
	}
	if len(modules) > 0 {
		_, err = g.do(ctx, request{Op: opModules, Modules: modules}, nil, nil)
	}
	return err
}

// command makes the guest's process, but does not start it. It returns the kernel modules to insert.
func (g *Guest) command(ctx context.Context, agent string) (cmd *exec.Cmd, modules []string, err error) {
	init, err := g.network.agentLink()
	if err != nil {
		return nil, nil, err
	}
	if g.options.Kind == Native {
		return nativeCommand(ctx, init, agent), nil, nil
	}
	if race.On {
		init = g.network.plainAgent()
	}
	dir, command := umlModuleDir, g.network.umlCommand
	if g.options.Kind == VM {
		dir, command = vmModuleDir, g.network.vmCommand
	}
	from, err := dir(ctx)
	if err != nil {
		return nil, nil, err
	}
	if modules, err = moduleFiles(from, append([]string{"nfs", "nfsv3"}, g.options.Modules...)...); err != nil {
		return nil, nil, err
	}
	if err := g.network.plug(ctx, g); err != nil {
		return nil, nil, err
	}
	cmd, err = command(ctx, g, init, agent)
	return cmd, modules, err
}

func start(ns *namespace, name string, cmd *exec.Cmd) (p *child.Process, err error) {
	err = ns.Do(func() (err error) {
		p, err = child.Start(name, cmd, nil)
		return err
	})
	return p, err
}

func (g *Guest) wait() {
	<-g.process.Ended
	g.stopFiles()
	g.die(fmt.Errorf("its process ended (%s)", g.process.How()))
}

// accept waits for the agent's connection.
func (g *Guest) accept(ctx context.Context, listener net.Listener) error {
	// The listener stays open: a late agent that is refused would end the guest before its processes are described.
	giveUp := func() { _ = listener.(*net.TCPListener).SetDeadline(time.Now()) } // fails only if it is closed
	defer context.AfterFunc(ctx, giveUp)()
	defer context.AfterFunc(g.life, giveUp)()
	conn, err := listener.Accept()
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: it did not answer in time: %w%s", ErrFrozen, ctx.Err(), g.processStates())
	}
	if err != nil {
		return fmt.Errorf("wait for its agent: %w", cmp.Or(context.Cause(g.life), err))
	}
	if err := limitSilence(conn.(*net.TCPConn), g.options.SilenceMax); err != nil {
		return errors.Join(fmt.Errorf("detect a frozen guest: %w", err), conn.Close())
	}
	g.conn = conn
	g.frames.w = conn
	go g.read()
	return nil
}

// read passes the agent's frames to the pending requests.
func (g *Guest) read() {
	in := bufio.NewReader(g.conn)
	for {
		var frame response
		if err := readFrame(in, &frame); err != nil {
			g.die(g.connectionLost(err))
			return
		}
		g.mu.Lock()
		p := g.pending[frame.ID]
		g.mu.Unlock()
		if p == nil {
			continue // the caller has given up
		}
		select {
		case p.frames <- frame:
		case <-p.gone:
		}
	}
}

// die fails all current and future requests.
func (g *Guest) die(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.endLife(cmp.Or(g.killed, err))
}

// kill kills the guest's process.
func (g *Guest) kill(why error) {
	g.mu.Lock()
	g.killed = cmp.Or(g.killed, why)
	g.mu.Unlock()
	_ = g.process.Cmd.Process.Kill() // fails if the process has already ended
}

// do sends a request and waits for its last frame. Output goes to the writers as it arrives. When ctx ends, the agent is asked to
// end the request. If it does not within HangGrace, the guest is killed. After a deadline, the error has Threads.
func (g *Guest) do(ctx context.Context, req request, stdout, stderr io.Writer) (response, error) {
	if err := ctx.Err(); err != nil {
		return response{}, err
	}
	if _, bounded := ctx.Deadline(); !bounded && g.network.RequestTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, g.network.RequestTimeout)
		defer cancel()
	}
	p := &pending{frames: make(chan response, queuedFrames), gone: make(chan struct{})}
	g.mu.Lock()
	g.lastID++
	req.ID = g.lastID
	g.pending[req.ID] = p
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		delete(g.pending, req.ID)
		g.mu.Unlock()
		close(p.gone)
	}()
	if err := g.frames.write(req); err != nil {
		return response{}, fmt.Errorf("guest %s: %s: %w", g.Address(), req.Op, cmp.Or(context.Cause(g.life), err))
	}
	ended := ctx.Done()
	var hung <-chan time.Time
	var writeErr error
	var threads string
	for {
		select {
		case frame := <-p.frames:
			writeErr = errors.Join(writeErr, writeOutput(stdout, frame.Stdout), writeOutput(stderr, frame.Stderr))
			switch {
			case !frame.Done:
			case ctx.Err() != nil:
				return frame, fmt.Errorf("guest %s: %s: %w%s", g.Address(), req.Op, ctx.Err(), threads)
			case frame.Error != "":
				return frame, fmt.Errorf("guest %s: %s: %s", g.Address(), req.Op, frame.Error)
			default:
				return frame, writeErr
			}
		case <-g.life.Done():
			return response{}, fmt.Errorf("guest %s: %s: %w%s%s", g.Address(), req.Op, context.Cause(g.life), threads, g.consoleTail())
		case <-ended:
			if req.Op == opThreads {
				return response{}, ctx.Err()
			}
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				threads = g.Threads()
			}
			ended = nil
			hung = time.After(g.options.HangGrace)
			_ = g.frames.write(request{Op: opCancel, Target: req.ID}) // on failure g.life ends, or the guest counts as hung
		case <-hung:
			hung = nil
			g.kill(fmt.Errorf("it hung: %s was cancelled (%w) and did not end within %v, so the guest was killed%s",
				req.Op, ctx.Err(), g.options.HangGrace, g.processStates()))
		}
	}
}

func writeOutput(w io.Writer, p []byte) error {
	if w == nil || len(p) == 0 {
		return nil
	}
	_, err := w.Write(p)
	return err
}

// Close powers the guest off, and kills it if it does not react. Unmount first to keep written data.
func (g *Guest) Close() error {
	if g.process == nil {
		return nil
	}
	g.ends.Do(func() { close(g.ending) })
	if g.conn != nil {
		defer g.conn.Close()
		if g.life.Err() == nil {
			_ = g.frames.write(request{Op: opPowerOff}) // on failure the guest is killed below
		}
		select {
		case <-g.process.Ended:
		case <-time.After(g.options.HangGrace):
		}
	}
	g.kill(errors.New("it was closed"))
	return g.awaitExit()
}

// awaitExit waits for a killed guest. A native one stays while a hard mount waits for its server.
func (g *Guest) awaitExit() error {
	select {
	case <-g.process.Ended:
		g.stopFiles()
		return nil
	case <-time.After(time.Minute):
		return fmt.Errorf("guest %s was killed and does not end%s", g.Address(), g.processStates())
	}
}
