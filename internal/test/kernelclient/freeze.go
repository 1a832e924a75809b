package kernelclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// defaultSilenceMax is how long a guest may leave TCP keep-alives unanswered before it counts as frozen. Its kernel answers
	// them without help from any program.
	defaultSilenceMax = time.Minute
	keepAlives        = 4 // within that time
	// stateInterval is how long the processes of a frozen guest are watched, to see whether they sleep or spin.
	stateInterval  = 200 * time.Millisecond
	processesShown = 40
)

// ErrFrozen says that a guest's kernel has stopped answering, which no NFS server can cause.
var ErrFrozen = errors.New("it froze")

// Frozen returns the error of a guest that has frozen, or nil if none has.
func (n *Network) Frozen() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, g := range n.guests {
		if err := context.Cause(g.life); errors.Is(err, ErrFrozen) {
			return fmt.Errorf("guest %s: %w", g.Address(), err)
		}
	}
	return nil
}

// limitSilence makes reads from a guest's connection fail after the given time without an answer.
func limitSilence(conn *net.TCPConn, silence time.Duration) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var setErr error
	err = raw.Control(func(fd uintptr) { // for unacknowledged data
		setErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silence.Milliseconds()))
	})
	each := max(time.Second, silence/keepAlives)
	probes := net.KeepAliveConfig{Enable: true, Idle: each, Interval: each, Count: keepAlives - 1}
	return errors.Join(err, setErr, conn.SetKeepAliveConfig(probes))
}

// connectionLost explains why a guest's connection ended. For a frozen guest it adds the states of its processes.
func (g *Guest) connectionLost(err error) error {
	err = fmt.Errorf("connection to its agent: %w", err)
	if !errors.Is(err, unix.ETIMEDOUT) {
		return err
	}
	return fmt.Errorf("%w: it answered nothing for %v: %w%s", ErrFrozen, g.options.SilenceMax, err, g.processStates())
}

// processStates describes a guest's processes as the host sees them. The first is the guest's kernel; traced ones are its
// programs.
func (g *Guest) processStates() string {
	pids := descendants(g.process.Cmd.Process.Pid)
	before := make([]uint64, len(pids))
	for i, pid := range pids {
		if s, err := readProcessState(pid); err == nil {
			before[i] = s.ticks
		}
	}
	time.Sleep(stateInterval) // processor time is measured over this interval
	var b strings.Builder
	for i, pid := range pids {
		s, err := readProcessState(pid)
		if err != nil {
			continue // the process has ended
		}
		fmt.Fprintf(&b, "\n%d: %s, %d ms of processor time in %v, waits in %s, system call %s, signals pending %s blocked %s, host's stack: %s",
			pid, s.state, (s.ticks-before[i])*1000/clockTicks, stateInterval, s.waits, s.call, s.pending, s.blocked, s.stack)
	}
	if b.Len() == 0 {
		return ""
	}
	return "\nits processes, the kernel first:" + b.String()
}

// descendants returns a process and up to processesShown of its descendants, from /proc.
func descendants(root int) []int {
	found := []int{root}
	for i := 0; i < len(found) && len(found) < processesShown; i++ {
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", found[i])) // the pattern is valid
		for _, list := range lists {
			for field := range strings.FieldsSeq(readProc(list)) {
				if pid, err := strconv.Atoi(field); err == nil && !slices.Contains(found, pid) {
					found = append(found, pid)
				}
			}
		}
	}
	return found[:min(len(found), processesShown)]
}

// clockTicks is the number of ticks per second in /proc/PID/stat (USER_HZ).
const clockTicks = 100

type processState struct {
	state            string
	ticks            uint64 // processor time
	waits, call      string // kernel function, number and arguments of the system call
	pending, blocked string // signal masks
	stack            string
}

// readProcessState reads the state of a process from /proc (proc(5)).
func readProcessState(pid int) (processState, error) {
	dir := "/proc/" + strconv.Itoa(pid)
	stat, err := os.ReadFile(dir + "/stat")
	if err != nil {
		return processState{}, fmt.Errorf("look at a guest's process: %w", err)
	}
	s := processState{waits: cmp.Or(readProc(dir+"/wchan"), "-"), call: cmp.Or(readProc(dir+"/syscall"), "-")}
	// The name, in parentheses, may contain anything. After it come the state, ten other fields, user time and system time.
	rest := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(rest) > 12 {
		for _, field := range rest[11:13] {
			if n, err := strconv.ParseUint(field, 10, 64); err == nil {
				s.ticks += n
			}
		}
	}
	status := map[string]string{}
	for line := range strings.Lines(readProc(dir + "/status")) {
		key, value, _ := strings.Cut(line, ":")
		status[key] = strings.TrimSpace(value)
	}
	s.state, s.pending, s.blocked = status["State"], status["ShdPnd"], status["SigBlk"]
	s.stack = cmp.Or(strings.Join(strings.Fields(strings.ReplaceAll(readProc(dir+"/stack"), "[<0>]", "")), " "), "-")
	return s, nil
}

// readProc returns the trimmed contents of a file in /proc, or "" if it cannot be read.
func readProc(path string) string {
	text, _ := os.ReadFile(path)
	return strings.TrimSpace(string(text))
}
