package kernelclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs"
)

// sacrificeVariable turns the test binary into a program that starts a guest, prints its process id, and waits to be killed.
const sacrificeVariable = "KERNELCLIENT_TEST_SACRIFICE"

func TestMain(m *testing.M) {
	Agent(map[string]Handler{
		"sum": Typed(func(_ context.Context, terms []int, stdout io.Writer) (any, error) {
			sum := 0
			for _, term := range terms {
				sum += term
			}
			_, err := fmt.Fprintf(stdout, "adding %d terms in process %d", len(terms), os.Getpid())
			return sum, err
		}),
		"naps": Typed(func(ctx context.Context, naps int, _ io.Writer) (any, error) {
			for range naps {
				time.Sleep(time.Millisecond) // each nap ends by a timer interrupt
			}
			return naps, ctx.Err()
		}),
		"log":   func(context.Context, json.RawMessage, io.Writer) (any, error) { return kernelLog() },
		"panic": func(context.Context, json.RawMessage, io.Writer) (any, error) { panic("on purpose") },
		"wait": func(ctx context.Context, _ json.RawMessage, _ io.Writer) (any, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
	})
	if pid := os.Getenv(loseVariable); pid != "" {
		if err := loseTimerInterrupts(pid, lostInterrupts); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	if os.Getenv(sacrificeVariable) != "" {
		sacrifice()
	}
	os.Exit(m.Run())
}

// newNetwork returns a network for a test, if the machine can have guests (see require).
func newNetwork(t *testing.T) *Network {
	t.Helper()
	prereq.Kernel(t, Available())
	n, err := NewNetwork(t.Context())
	kit.Must(t, err)
	n.RequestTimeout = 5 * time.Minute
	t.Cleanup(func() { kit.Must(t, n.Close()) })
	return n
}

func startGuest(t *testing.T, n *Network, options GuestOptions) *Guest {
	t.Helper()
	g, err := n.StartGuest(t.Context(), options)
	kit.Must(t, err)
	return g
}

// serve serves an empty file system in the network until the test ends.
func serve(t *testing.T, n *Network) MountOptions {
	t.Helper()
	listener, err := n.Listen(t.Context(), Address+":0")
	kit.Must(t, err)
	backend := nfs.NewLocal(fsstate.New(fsstate.Config{Mode: 0o755}), time.Now)
	server := nfs.NewServer(backend, nfs.Config{Log: slog.New(slog.DiscardHandler)})
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // ends with Close
	t.Cleanup(func() {
		server.Close()
		serving.Wait()
	})
	return MountOptions{Server: Address, Port: port(listener)}
}

func port(listener net.Listener) int { return listener.Addr().(*net.TCPAddr).Port }

// script runs a script that must succeed and returns its output.
func script(t *testing.T, g *Guest, text string) string {
	t.Helper()
	out, err := g.Output(t.Context(), Job{Args: []string{"sh", "-euc", text}})
	if err != nil {
		t.Fatalf("the script failed:\n%s\n%v", text, err)
	}
	return out
}

func TestGuestMountsAndWritesThroughNFS(t *testing.T) {
	for name, kind := range map[string]Kind{"by this machine's kernel or Linux 6.1": Auto, "by the newest kernel": VM} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t)
			prereq.Kernel(t, kind.Available())
			mountAndWrite(t, n, kind)
		})
	}
}

func mountAndWrite(t *testing.T, n *Network, kind Kind) {
	g := startGuest(t, n, GuestOptions{Kind: kind, CPUs: 2})
	if kind == VM {
		if got := script(t, g, "nproc"); got != "2\n" {
			t.Errorf("the virtual machine has %q CPUs, want 2", got)
		}
	}
	first, second := serve(t, n), serve(t, n)
	var dirs []string
	for _, server := range []MountOptions{first, second, first} {
		dir, err := g.Mount(t.Context(), server)
		kit.Must(t, err)
		dirs = append(dirs, dir)
	}
	const payload = "0123456789abcdef"
	script(t, g, fmt.Sprintf("yes %s | head -c 1000000 >%s/file", payload, dirs[0]))
	script(t, g, fmt.Sprintf("mkdir %[2]s/d; cp %[1]s/file %[2]s/d/copy; echo more >>%[2]s/d/copy", dirs[0], dirs[1]))
	for _, dir := range dirs {
		if err := g.Unmount(t.Context(), dir); err != nil {
			t.Error(err)
		}
	}
	if left := script(t, g, "cat /proc/self/mounts"); strings.Contains(left, " nfs ") {
		t.Errorf("an NFS mount remains:\n%s", left)
	}
	dir, err := g.Mount(t.Context(), second)
	kit.Must(t, err)
	want := strings.Repeat(payload+"\n", 1000000/len(payload)+1)[:1000000] + "more\n"
	if got := script(t, g, "cat "+dir+"/d/copy"); got != want {
		t.Errorf("read back %d bytes, wrote %d", len(got), len(want))
	}
	mounts := script(t, g, "cat /proc/self/mounts")
	for _, want := range []string{" nfs ", "vers=3", "rsize=1048576", "wsize=1048576", "proto=tcp"} {
		if !strings.Contains(mounts, want) {
			t.Errorf("/proc/self/mounts lacks %q:\n%s", want, mounts)
		}
	}
}

func TestTwoGuestsSeeOneServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newNetwork(t)
	server := serve(t, n)
	a, b := startGuest(t, n, GuestOptions{MemoryMiB: 256}), startGuest(t, n, GuestOptions{MemoryMiB: 256})
	var dirs []string
	for _, g := range []*Guest{a, b} {
		dir, err := g.Mount(t.Context(), server)
		if err != nil {
			t.Fatal(err)
		}
		dirs = append(dirs, dir)
	}
	script(t, a, "echo hello >"+dirs[0]+"/note")
	if got := script(t, b, "cat "+dirs[1]+"/note"); got != "hello\n" {
		t.Errorf("the second client read %q", got)
	}
	if a.Kind() == UML && a.Address() == b.Address() {
		t.Errorf("both guests are %s", a.Address())
	}
}

func TestMountErrors(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newNetwork(t)
	g := startGuest(t, n, GuestOptions{MemoryMiB: 256})
	if _, err := g.Mount(t.Context(), MountOptions{Server: Address, Port: 9}); err == nil || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("mount from an unused port: %v", err)
	}
	if _, err := g.Mount(t.Context(), MountOptions{Server: "server.example", Port: 2049}); err == nil || !strings.Contains(err.Error(), "IP address") {
		t.Errorf("mount from a name: %v", err)
	}
	if err := g.Unmount(t.Context(), mountRoot+"/nowhere"); err == nil {
		t.Error("unmounting nothing succeeded")
	}
	var log []byte
	if err := g.Call(t.Context(), "log", nil, &log, nil); err != nil || !bytes.Contains(log, []byte("Linux version")) {
		t.Errorf("kernel log: %v, %d bytes", err, len(log))
	}
}

func TestExec(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newNetwork(t)
	g := startGuest(t, n, GuestOptions{MemoryMiB: 256})
	for _, test := range []struct {
		name           string
		job            Job
		exit           int
		stdout, stderr string
	}{
		{name: "exit code", job: Job{Args: []string{"sh", "-c", "echo out; echo err >&2; exit 7"}}, exit: 7, stdout: "out\n", stderr: "err\n"},
		{name: "signal", job: Job{Args: []string{"sh", "-c", "kill -TERM $$"}}, exit: 128 + 15},
		{name: "standard input", job: Job{Args: []string{"cat"}, Stdin: []byte("given")}, stdout: "given"},
		{name: "environment and directory", job: Job{Args: []string{"sh", "-c", `echo "$A $(pwd)"`}, Env: []string{"A=1"}, Dir: "/run"}, stdout: "1 /run\n"},
		{name: "credentials", job: Job{Args: []string{"id", "-u", "-n"}, UID: 1, GID: 1}, stdout: "daemon\n"},
		{name: "groups", job: Job{Args: []string{"id", "-G"}, UID: 1, GID: 2, Groups: []uint32{7, 9}}, stdout: "2 7 9\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var stdout, stderr bytes.Buffer
			exit, err := g.Exec(t.Context(), test.job, &stdout, &stderr)
			if err != nil || exit != test.exit || stdout.String() != test.stdout || stderr.String() != test.stderr {
				t.Errorf("got exit %d, error %v, stdout %q, stderr %q", exit, err, &stdout, &stderr)
			}
		})
	}
	if _, err := g.Exec(t.Context(), Job{Args: []string{"no-such-program"}}, nil, nil); err == nil {
		t.Error("a missing program ran")
	}
	var out bytes.Buffer
	if _, err := g.Script(t.Context(), "head -c 3000000 /dev/zero", &out, nil); err != nil || out.Len() != 3000000 {
		t.Errorf("3000000 bytes of output: got %d, %v", out.Len(), err)
	}
	if _, err := g.Script(t.Context(), ": >/root/kernelclient-was-here", nil, nil); err != nil {
		t.Fatal(err)
	}
	if g.Kind() == UML {
		if _, err := os.Stat("/root/kernelclient-was-here"); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("a guest wrote to the host's files: %v", err)
		}
	}
}

func TestCancelledJobEndsAndGuestLives(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	g := startGuest(t, n, GuestOptions{MemoryMiB: 256, HangGrace: kit.Patience})
	ctx, cancel := context.WithCancel(t.Context())
	_, err := g.Script(ctx, "echo started; sleep 1000; echo not reached", writerFunc(func(p []byte) {
		if bytes.Contains(p, []byte("started")) {
			cancel()
		}
	}), nil)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled script: %v", err)
	}
	if got := script(t, g, "echo alive"); got != "alive\n" {
		t.Errorf("after a cancelled script: %q", got)
	}
}

type writerFunc func(p []byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

func TestAStuckScriptFailsWithWhatItWaitsFor(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newNetwork(t)
	g := startGuest(t, n, GuestOptions{MemoryMiB: 256, HangGrace: time.Minute})
	const sleeper = `sleep 1000 >/dev/null 2>&1 & until grep -q '(sleep) S' /proc/$!/stat; do :; done`
	if _, err := g.Script(t.Context(), sleeper, nil, nil); err != nil {
		t.Fatal(err)
	}
	n.RequestTimeout = time.Second
	_, err := g.Script(t.Context(), "sleep 1000", nil, nil)
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "sleep: S (sleeping), waits in") {
		t.Errorf("a script that never ends: %v", err)
	}
}

func TestHungGuestIsKilledAndReported(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newNetwork(t)
	g := startGuest(t, n, GuestOptions{MemoryMiB: 256, HangGrace: 500 * time.Millisecond})
	listener, err := n.Listen(t.Context(), Address+":0") // accepts connections, never answers a call
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err = g.Mount(ctx, MountOptions{Server: Address, Port: port(listener)})
	if err == nil || !strings.Contains(err.Error(), "hung") || !strings.Contains(err.Error(), "killed") {
		t.Errorf("mount from a server that never answers: %v", err)
	}
	if _, err := g.Script(t.Context(), "true", nil, nil); err == nil {
		t.Error("a killed guest ran a script")
	}
}

func TestCall(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newNetwork(t)
	g := startGuest(t, n, GuestOptions{MemoryMiB: 256})
	var sum int
	var out bytes.Buffer
	if err := g.Call(t.Context(), "sum", []int{1, 2, 3}, &sum, &out); err != nil {
		t.Fatal(err)
	}
	if sum != 6 || out.String() != "adding 3 terms in process 1" {
		t.Errorf("got %d and %q", sum, &out)
	}
	if err := g.Call(t.Context(), "sum", "no list", nil, nil); err == nil || !strings.Contains(err.Error(), "cannot unmarshal") {
		t.Errorf("handler's error: %v", err)
	}
	if err := g.Call(t.Context(), "nothing", nil, nil, nil); err == nil || !strings.Contains(err.Error(), "nothing") {
		t.Errorf("unknown function: %v", err)
	}
	if err := g.Call(t.Context(), "panic", nil, nil, nil); err == nil || !strings.Contains(err.Error(), "on purpose") {
		t.Errorf("panicking function: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := g.Call(ctx, "wait", nil, nil, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("cancelled function: %v", err)
	}
}

func TestNativeGuestHasItsOwnMountsAndProcesses(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	g := startGuest(t, n, GuestOptions{Kind: Native})
	script(t, g, "echo private >/mnt/file; test $(ls /sys/class/net >/dev/null; cat /proc/1/comm) = agent; ls /proc/self")
	if _, err := os.Stat(mountRoot + "/file"); err == nil {
		t.Error("a native guest's /mnt is the host's")
	}
	server := serve(t, n)
	dir, err := g.Mount(t.Context(), server)
	if !nativeNFS() {
		if err == nil || !strings.Contains(err.Error(), "no such device") {
			t.Errorf("mount with a kernel that has no NFS: %v", err)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	script(t, g, "echo x >"+dir+"/x; test $(cat "+dir+"/x) = x")
	if err := g.Unmount(t.Context(), dir); err != nil {
		t.Error(err)
	}
}

func TestGuestHasTheModulesThatItWasGiven(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newUserModeNetwork(t)
	script(t, startGuest(t, n, GuestOptions{Kind: UML, Modules: []string{"nfsd"}}), "grep -q nfsd /proc/filesystems")
	script(t, startGuest(t, n, GuestOptions{Kind: UML}), "! grep -q nfsd /proc/filesystems")
}

func TestCommandRunsInsideTheNamespace(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	out, err := n.Command(t.Context(), "ip", "-brief", "address").Output()
	if err != nil || !bytes.Contains(out, []byte(Address+"/24")) {
		t.Errorf("addresses in the namespace: %q, %v", out, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cmd := n.Command(ctx, "sh", "-c", "trap 'echo stopped; exit 0' TERM; echo ready; while :; do sleep 0.1; done")
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ready := make([]byte, len("ready\n"))
	if _, err := io.ReadFull(pipe, ready); err != nil {
		t.Fatal(err)
	}
	cancel()
	rest, err := io.ReadAll(pipe)
	if err != nil || string(rest) != "stopped\n" {
		t.Errorf("after the end of its context the command printed %q, %v", rest, err)
	}
	_ = cmd.Wait() // reports the cancelled context
}

func TestNetworksDoNotSeeEachOther(t *testing.T) {
	t.Parallel()
	a, b := newNetwork(t), newNetwork(t)
	listener, err := a.Listen(t.Context(), Address+":4711")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if conn, err := b.Dial(t.Context(), Address+":4711"); err == nil {
		conn.Close()
		t.Error("a listener of one network was reached from another")
	}
	conn, err := a.Dial(t.Context(), Address+":4711")
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	if _, err := a.Listen(t.Context(), "localhost:0"); err == nil {
		t.Error("listened at a host name")
	}
}

// sacrifice starts a guest with a busy process in it, prints the host process of the guest, and waits to be killed.
func sacrifice() {
	ctx := context.Background()
	n, err := NewNetwork(ctx)
	if err == nil {
		var g *Guest
		if g, err = n.StartGuest(ctx, GuestOptions{MemoryMiB: 256}); err == nil {
			fmt.Println(g.process.Cmd.Process.Pid)
			_, err = g.Script(ctx, "while :; do :; done", nil, nil)
		}
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func TestGuestEndsWhenItsProgramIsKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	newNetwork(t) // skips the test where no guest can be started
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	temp := t.TempDir()
	cmd.Env = append(os.Environ(), sacrificeVariable+"=1", "TMPDIR="+temp)
	cmd.Stderr = os.Stderr
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var guest int
	if _, err := fmt.Fscan(pipe, &guest); err != nil {
		t.Fatal(err)
	}
	namespace, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", guest))
	if err != nil || len(inNamespace(t, namespace)) == 0 {
		t.Fatalf("the guest's process namespace %q: %v", namespace, err)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // killed
	deadline := time.After(3 * time.Minute)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for left := inNamespace(t, namespace); len(left) > 0; left = inNamespace(t, namespace) {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("processes %v of the guest outlived the program that started it", left)
		}
	}
	scratch, err := filepath.Glob(filepath.Join(temp, fmt.Sprintf("%s%d-*", scratchPrefix, cmd.Process.Pid)))
	if err != nil || len(scratch) != 1 {
		t.Fatalf("scratch directories of the killed program: %v, %v", scratch, err)
	}
	removeStaleScratch(temp)
	if _, err := os.Stat(scratch[0]); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s of the killed program still exists", scratch[0])
	}
}

// inNamespace lists the processes in a process namespace.
func inNamespace(t *testing.T, namespace string) (pids []string) {
	t.Helper()
	links, err := filepath.Glob("/proc/[0-9]*/ns/pid")
	kit.Must(t, err)
	for _, link := range links {
		if to, err := os.Readlink(link); err == nil && to == namespace {
			pids = append(pids, strings.Split(link, "/")[2])
		}
	}
	return pids
}
