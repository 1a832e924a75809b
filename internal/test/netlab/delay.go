package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// frameMax is the longest frame with its header for the kernel: TCP passes up to 64 KiB at once, which a real card would cut up.
	frameMax = 96 << 10
	// delayedMax is how many frames are on their way at a time. The switch loses more than that, as a real one does.
	delayedMax = 4096
	// virtualHeader is the length of the header for the kernel, which comes before a frame.
	virtualHeader = 10
	addressLength = 6
	// toHub is the interface through which delayed frames leave for the hub.
	toHub = "slow"
)

// Delay makes each frame from, to and between the hosts take longer; the hub is no host here. It replaces the switch between them by one
// in this process, because few kernels have a delay of their own (netem). That costs some processor time and some 0.1 ms for each
// frame. Hosts that are added later have no delay.
func (l *Lab) Delay(ctx context.Context, delay time.Duration) error {
	return l.replaceSwitch(ctx, delay, 0)
}

// replaceSwitch starts a slowSwitch.
func (l *Lab) replaceSwitch(ctx context.Context, delay time.Duration, loseEvery int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.slow != nil {
		return errors.New("delay a lab's network: it has a delay already")
	}
	const inner, outer = toHub, "slow-port"
	commands := []string{"link add " + inner + " type veth peer name " + outer, "link set " + inner + " up", "link set " + outer + " master " + l.bridge + " up"}
	ports, addresses := []string{inner}, []string{""}
	for _, h := range l.hosts[1:] {
		port := fmt.Sprintf("host%d", h.number)
		commands = append(commands, "link set "+port+" nomaster")
		ports, addresses = append(ports, port), append(addresses, h.mac)
	}
	err := l.hub.IP(ctx, commands...)
	var s *slowSwitch
	if err == nil {
		err = l.hub.Do(func() (err error) { s, err = newSlowSwitch(delay, ports, addresses); return err })
	}
	if err != nil {
		return fmt.Errorf("delay a lab's network: %w", err)
	}
	s.loseEvery = loseEvery
	l.slow = s
	go s.run()
	return nil
}

// slowSwitch passes frames between its ports, each after the same time. The first port leads to all addresses that it does not know.
type slowSwitch struct {
	delay  time.Duration
	ports  []unix.PollFd // packet sockets, and a pipe that ends the switch
	toPort map[[addressLength]byte]int
	stop   int // the pipe's other end
	queue  []delayed
	spare  [][]byte
	done   chan struct{}

	loseEvery int // n if every nth frame from the hosts is lost; 0: none
	fromHosts int // frames so far
}

// delayed is a frame on its way.
type delayed struct {
	frame []byte
	from  int
	due   time.Time
}

func newSlowSwitch(delay time.Duration, ports, addresses []string) (_ *slowSwitch, err error) {
	s := &slowSwitch{delay: delay, toPort: make(map[[addressLength]byte]int), done: make(chan struct{})}
	defer func() {
		if err != nil {
			s.closeFiles()
		}
	}()
	for i, name := range ports {
		fd, err := packetSocket(name)
		if err != nil {
			return nil, err
		}
		s.ports = append(s.ports, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN})
		if address, err := net.ParseMAC(addresses[i]); err == nil {
			s.toPort[[addressLength]byte(address)] = i
		}
	}
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		return nil, fmt.Errorf("make a pipe: %w", err)
	}
	s.ports, s.stop = append(s.ports, unix.PollFd{Fd: int32(pipe[0])}), pipe[1]
	return s, nil
}

// packetSocket opens a socket for all frames that arrive at an interface, and for sending others from it.
func packetSocket(name string) (int, error) {
	const all = unix.ETH_P_ALL>>8 | unix.ETH_P_ALL&0xff<<8 // in network order
	at, err := net.InterfaceByName(name)
	if err != nil {
		return 0, fmt.Errorf("find the interface %s: %w", name, err)
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, fmt.Errorf("open a packet socket: %w", err)
	}
	// A burst must fit in, or the switch loses frames. Only the real root may ask for so much.
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 16<<20)
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1), // frames keep their missing checksums and their length
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: at.Index}),
	)
	if err != nil {
		unix.Close(fd)
		return 0, fmt.Errorf("open a packet socket on %s: %w", name, err)
	}
	return fd, nil
}

// run passes frames on until close. It has a thread of its own, because the runtime's timers are late by up to a millisecond.
func (s *slowSwitch) run() {
	defer close(s.done)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const exact = 1 // nanoseconds that the kernel may add to a wait
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, exact, 0, 0, 0)
	for {
		var wait *unix.Timespec // for ever
		if len(s.queue) > 0 {
			left := unix.NsecToTimespec(max(0, time.Until(s.queue[0].due).Nanoseconds()))
			wait = &left
		}
		if _, err := unix.Ppoll(s.ports, wait, nil); err != nil && !errors.Is(err, unix.EINTR) || s.ports[len(s.ports)-1].Revents != 0 {
			return
		}
		for i := range s.ports {
			if s.ports[i].Revents != 0 {
				s.receive(i)
			}
		}
		s.deliver()
	}
}

// receive takes all frames that have arrived at a port.
func (s *slowSwitch) receive(port int) {
	for {
		var buf []byte
		if n := len(s.spare); n > 0 {
			buf, s.spare = s.spare[n-1], s.spare[:n-1]
		} else {
			buf = make([]byte, frameMax)
		}
		n, err := unix.Read(int(s.ports[port].Fd), buf)
		if err != nil || n < virtualHeader+addressLength || len(s.queue) == delayedMax {
			s.spare = append(s.spare, buf)
			if err != nil {
				return
			}
			continue
		}
		if s.loses(port) {
			s.spare = append(s.spare, buf)
			continue
		}
		s.queue = append(s.queue, delayed{buf[:n], port, time.Now().Add(s.delay)})
	}
}

// loses counts a frame from a port, and reports whether it is to be lost.
func (s *slowSwitch) loses(port int) bool {
	if port == 0 || s.loseEvery == 0 {
		return false
	}
	s.fromHosts++
	return s.fromHosts%s.loseEvery == 0
}

// deliver sends the frames that are due.
func (s *slowSwitch) deliver() {
	sent, now := 0, time.Now()
	for ; sent < len(s.queue) && !now.Before(s.queue[sent].due); sent++ {
		f := s.queue[sent]
		to, known := s.toPort[[addressLength]byte(f.frame[virtualHeader:])]
		everywhere := f.frame[virtualHeader]&1 != 0 // a broadcast
		for i := range s.ports[:len(s.ports)-1] {
			if i != f.from && (everywhere || known && i == to || !known && i == 0) {
				_, _ = unix.Write(int(s.ports[i].Fd), f.frame) // a full interface loses frames
			}
		}
		s.spare = append(s.spare, f.frame[:frameMax])
	}
	s.queue = append(s.queue[:0], s.queue[sent:]...)
}

func (s *slowSwitch) close() {
	unix.Close(s.stop)
	<-s.done
	s.closeFiles()
}

func (s *slowSwitch) closeFiles() {
	for _, p := range s.ports {
		unix.Close(int(p.Fd))
	}
}
