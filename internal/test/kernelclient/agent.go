package kernelclient

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// agentVariable turns a program that calls Agent into a guest's agent. A guest with its own kernel gets it on the kernel command line: the
// kernel passes unknown settings to the first process as environment.
const agentVariable = "BFSD_KERNELCLIENT_AGENT"

// mountRoot holds the guest's own in-memory file system and its NFS mounts.
const mountRoot = "/mnt"

const (
	dialTimeout        = 30 * time.Second
	kernelLogBytesMax  = 256 << 10
	kernelLinesInError = 10
)

// Handler is a function that tests or benchmarks call inside a guest. in is JSON, and the result is encoded as JSON. Output to
// stdout reaches the caller immediately, each short write in one piece. ctx ends with the caller's.
type Handler func(ctx context.Context, in json.RawMessage, stdout io.Writer) (any, error)

// Typed returns a Handler that decodes the argument of f.
func Typed[In any](f func(context.Context, In, io.Writer) (any, error)) Handler {
	return func(ctx context.Context, text json.RawMessage, stdout io.Writer) (any, error) {
		var in In
		if err := json.Unmarshal(text, &in); err != nil {
			return nil, fmt.Errorf("decode the argument: %w", err)
		}
		return f(ctx, in, stdout)
	}
}

// Agent must be called first in main and in TestMain of a program that starts guests. In an ordinary process it returns at once.
// In a guest it serves the host until the guest is powered off, and never returns.
func Agent(handlers map[string]Handler) {
	text, ok := os.LookupEnv(agentVariable)
	if !ok {
		return
	}
	settings, err := parseAgentSettings(text)
	if err == nil {
		err = runAgent(settings, handlers)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "kernelclient agent:", err) // the guest's console, shown by the host on failure
	}
	settings.powerOff()
}

func runAgent(settings agentSettings, handlers map[string]Handler) error {
	if err := os.Unsetenv(agentVariable); err != nil {
		return err
	}
	if err := settings.prepare(); err != nil {
		return err
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(context.Background(), "tcp", settings.Host)
	if err != nil {
		return fmt.Errorf("connect to the host: %w", err)
	}
	a := &agent{handlers: handlers, frames: frameWriter{w: conn}}
	return a.serve(bufio.NewReader(conn))
}

// agent is the guest's side. It serves each of the host's requests in its own goroutine.
type agent struct {
	handlers map[string]Handler
	frames   frameWriter
	running  sync.Map // the context.CancelFunc of each request, by its ID
}

// serve returns when the host requests it or disconnects.
func (a *agent) serve(in *bufio.Reader) error {
	for {
		var req request
		if err := readFrame(in, &req); err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		switch req.Op {
		case opPowerOff:
			return nil
		case opCancel:
			if cancel, ok := a.running.Load(req.Target); ok {
				cancel.(context.CancelFunc)()
			}
		default:
			ctx, cancel := context.WithCancel(context.Background())
			a.running.Store(req.ID, cancel)
			go a.answer(ctx, cancel, req)
		}
	}
}

func (a *agent) answer(ctx context.Context, cancel context.CancelFunc, req request) {
	last := response{ID: req.ID, Done: true}
	if err := a.carryOut(ctx, req, &last); err != nil {
		last.Error = err.Error()
	}
	cancel()
	a.running.Delete(req.ID)
	if err := a.frames.write(last); err != nil {
		// The result may exceed the limit of a frame, but the host must still learn that the request has ended.
		_ = a.frames.write(response{ID: req.ID, Done: true, Error: err.Error()})
	}
}

func (a *agent) carryOut(ctx context.Context, req request, last *response) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic in the guest: %v\n%s", p, debug.Stack())
		}
	}()
	stdout := outputWriter{frames: &a.frames, id: req.ID}
	stderr := outputWriter{frames: &a.frames, id: req.ID, stderr: true}
	switch {
	case req.Op == opModules:
		return insertModules(req.Modules)
	case req.Op == opMount && req.Mount != nil:
		return mountNFS(*req.Mount)
	case req.Op == opUnmount:
		return unmount(req.Unmount)
	case req.Op == opThreads:
		return listThreads(stdout)
	case req.Op == opExec && req.Exec != nil:
		last.Exit, err = execute(ctx, *req.Exec, stdout, stderr)
		return err
	case req.Op == opCall:
		handler, ok := a.handlers[req.Call]
		if !ok {
			return fmt.Errorf("this program has no guest function %q", req.Call)
		}
		result, err := handler(ctx, req.In, stdout)
		if err != nil {
			return err
		}
		last.Result, err = json.Marshal(result)
		return err
	}
	return fmt.Errorf("unknown request %q", req.Op)
}

// execute runs a job in its own process group, and kills the whole group when ctx ends.
func execute(ctx context.Context, job Job, stdout, stderr io.Writer) (exit int, err error) {
	if len(job.Args) == 0 {
		return -1, errors.New("job has no program")
	}
	cmd := exec.CommandContext(ctx, job.Args[0], job.Args[1:]...)
	cmd.Dir = cmp.Or(job.Dir, "/")
	cmd.Env = append(os.Environ(), job.Env...)
	cmd.Stdin = bytes.NewReader(job.Stdin)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if job.UID != 0 || job.GID != 0 || len(job.Groups) > 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: job.UID, Gid: job.GID, Groups: job.Groups}
	}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	cmd.WaitDelay = time.Minute // for its last output: a busy host may stop the guest for seconds
	err = cmd.Run()
	var failed *exec.ExitError
	if !errors.As(err, &failed) {
		return 0, err
	}
	if status, ok := failed.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	return failed.ExitCode(), nil
}

func mountNFS(m mountRequest) error {
	if err := os.MkdirAll(m.Dir, 0o755); err != nil {
		return fmt.Errorf("make the mount point: %w", err)
	}
	if err := unix.Mount(m.Source, m.Dir, "nfs", uintptr(m.Flags), m.Data); err != nil {
		if log, logErr := kernelLog(); logErr == nil && os.Getpid() == 1 {
			lines := strings.Split(strings.TrimSpace(string(log)), "\n")
			lines = lines[max(0, len(lines)-kernelLinesInError):]
			return fmt.Errorf("%w\nend of the kernel's log:\n%s", err, strings.Join(lines, "\n"))
		}
		return err
	}
	return nil
}

func unmount(dir string) error {
	if err := unix.Unmount(dir, 0); err != nil {
		return err
	}
	return os.Remove(dir)
}

// insertModules inserts kernel modules in the given order. Modules that are already loaded are no error.
func insertModules(files []string) error {
	for _, file := range files {
		if err := insertModule(file); err != nil {
			return fmt.Errorf("insert kernel module %s: %w", file, err)
		}
	}
	return nil
}

func insertModule(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	flags := 0
	if filepath.Ext(file) != ".ko" {
		flags = unix.MODULE_INIT_COMPRESSED_FILE
	}
	if err := unix.FinitModule(int(f.Fd()), "", flags); err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	return nil
}

func kernelLog() ([]byte, error) {
	log := make([]byte, kernelLogBytesMax)
	n, err := unix.Klogctl(unix.SYSLOG_ACTION_READ_ALL, log)
	if err != nil {
		return nil, fmt.Errorf("read the kernel's log: %w", err)
	}
	return log[:n], nil
}

// agentSettings tells an agent its environment. agentVariable holds it as "kind,address,host:port".
type agentSettings struct {
	Kind    Kind
	Address string // the guest's own
	Host    string // where the host listens for the agent
}

func (s agentSettings) String() string { return string(s.Kind) + "," + s.Address + "," + s.Host }

func parseAgentSettings(text string) (agentSettings, error) {
	parts := strings.Split(text, ",")
	if len(parts) != 3 || !slices.Contains([]Kind{Native, UML, VM}, Kind(parts[0])) || net.ParseIP(parts[1]).To4() == nil {
		return agentSettings{}, fmt.Errorf("%s=%q is not kind,address,host:port", agentVariable, text)
	}
	return agentSettings{Kind: Kind(parts[0]), Address: parts[1], Host: parts[2]}, nil
}
