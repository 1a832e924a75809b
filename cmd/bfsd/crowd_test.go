package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/cluster/sizing"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// memoryGroup makes a control group whose processes may use so much memory. The kernel kills one that needs more.
func memoryGroup(t *testing.T, limit uint64) (dir string) {
	t.Helper()
	dir, limitFile := filepath.Join("/sys/fs/cgroup/memory", fmt.Sprintf("bfsd-test-%d", os.Getpid())), "memory.limit_in_bytes"
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil { // version 2
		dir, limitFile = filepath.Join("/sys/fs/cgroup", filepath.Base(dir)), "memory.max"
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		prereq.Skip(t, "control groups for memory", err)
	}
	t.Cleanup(func() {
		harness.Await(t, "the control group to be empty", func() bool { return os.Remove(dir) == nil }, func() string { return dir })
	})
	if err := os.WriteFile(filepath.Join(dir, limitFile), []byte(strconv.FormatUint(limit, 10)), 0); err != nil {
		prereq.Skip(t, "control groups for memory", err)
	}
	return dir
}

// memoryPeak is the most memory that a control group has used, for the log of a test.
func memoryPeak(dir string) string {
	for _, name := range []string{"memory.peak", "memory.max_usage_in_bytes"} {
		if text, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			if n, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
				return fmt.Sprintf("%d MiB", n>>20)
			}
		}
	}
	return "an unknown amount"
}

// crowd is many clients that use a server as hard as they can.
type crowd struct {
	clients  int
	stranger bool // the exports are closed to them
	halted   int  // replicas that stand still: with two of four, changes wait
	call     func(ctx context.Context, c *nfsclient.Client, file nfs3.FH, i int) error
}

// use has the crowd use a server for a while, with as many calls of each client in flight as kernels have.
func (w crowd) use(t *testing.T, addr string, file nfs3.FH) (answered, lost int64) {
	t.Helper()
	const window = 32
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	var calls sync.WaitGroup
	var good, bad atomic.Int64
	connected := make(chan struct{})
	for i := range w.clients {
		c, err := nfsclient.Dial(ctx, addr)
		if err != nil {
			bad.Add(1)
			continue
		}
		defer c.Close()
		for k := range window {
			calls.Go(func() {
				<-connected
				for n := i*window + k; ctx.Err() == nil; n += w.clients * window {
					err := w.call(ctx, c, file, n)
					var refused *nfsclient.MountError
					_, status := nfsclient.Status(err)
					switch {
					case err == nil || status || errors.As(err, &refused):
						good.Add(1)
					case ctx.Err() == nil: // the connection has ended
						bad.Add(1)
						return
					}
				}
			})
		}
	}
	close(connected)
	// The time counts once the whole crowd is there and the server answers, however slow the machine.
	harness.Await(t, "a call to end", func() bool { return w.halted > 0 || good.Load()+bad.Load() > 0 }, func() string { return "all wait" })
	defer time.AfterFunc(tier.Stretch(4*time.Second, 20*time.Second), cancel).Stop()
	calls.Wait()
	return good.Load(), bad.Load()
}

// A replica and a gateway with the memory that bfsd init names outlive crowds of clients.
func TestServersOutliveCrowdsWithTheMemoryThatInitNames(t *testing.T) {
	tier.Long(t)
	page := make([]byte, 64<<10)
	writes := func(n int) func(context.Context, *nfsclient.Client, nfs3.FH, int) error {
		return func(ctx context.Context, c *nfsclient.Client, file nfs3.FH, i int) error {
			_, err := c.Write(ctx, file, uint64(i%(8<<20/n)*n), page[:n], nfs3.Unstable)
			return err
		}
	}
	mounts := func(ctx context.Context, c *nfsclient.Client, _ nfs3.FH, i int) error {
		_, err := c.Mount(ctx, fmt.Sprintf("/%0999d", i))
		return err
	}
	for _, test := range []struct {
		name    string
		gateway bool
		tier    func(testing.TB)
		crowd   crowd
	}{
		{"a replica, strangers who mount", false, tier.Hours, crowd{clients: 1000, stranger: true, call: mounts}},
		{"a replica, strangers who write", false, tier.Hours, crowd{clients: 1000, stranger: true, call: writes(64 << 10)}},
		{"a replica, busy clients", false, tier.Hours, crowd{clients: 400, call: writes(15 << 10)}},
		{"a gateway, busy clients", true, tier.Hours, crowd{clients: 400, call: writes(15 << 10)}},
		{"a gateway, large writes that wait", true, tier.Long, crowd{clients: 400, halted: 2, call: writes(64 << 10)}},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.tier(t)
			outliveCrowd(t, test.gateway, test.crowd)
		})
	}
}

func outliveCrowd(t *testing.T, gateway bool, w crowd) {
	t.Helper()
	const size = 64 << 20
	s, dir := harness.Local(t), filepath.Join(t.TempDir(), "cluster")
	host, file := s.Host(), filepath.Join(dir, "cluster.toml")
	s.Init(dir, "--max-bytes", strconv.Itoa(size))
	cluster, err := config.Load(file)
	kit.Must(t, err)
	memory := sizing.MemoryNeeded(size, 1)
	if gateway {
		memory = sizing.GatewayMemory
	}
	group := memoryGroup(t, memory)
	start := func(limited bool, args ...string) *harness.Server {
		cmd := s.Command(context.WithoutCancel(t.Context()), args...)
		if limited {
			cmd.Args = append([]string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(group, "cgroup.procs"), cmd.Path}, args...)
			cmd.Path = "/bin/sh"
		}
		return s.Launch(cmd)
	}
	var replicas []*harness.Server
	for i := range cluster.Replicas {
		replicas = append(replicas, start(i == 0 && !gateway, "replica", "--config", file, "--id", strconv.Itoa(i)))
	}
	at := net.JoinHostPort(host, strconv.Itoa(harness.FreePort(t)))
	victim := start(gateway, "gateway", "--config", file, "--key", filepath.Join(dir, "gateway-100", "key"), "--nfs", at)
	victim.AwaitReady()
	if !gateway {
		victim, at = replicas[0], cluster.Replicas[0].NFS
	}
	root, c := harness.MountLibrary(t, at)
	if _, err := c.WriteFile(t.Context(), root, "most", make([]byte, tier.Stretch(size/8, size*3/4)), 0o644); err != nil {
		t.Fatal(err)
	}
	made, err := c.Create(t.Context(), root, "file", nfs3.Guarded, nfs3.Sattr{})
	kit.Must(t, err)
	if w.stranger {
		if code, out, errs := cliRun(t, "export-policy", "close", "--config", file); code != exit.OK {
			t.Fatalf("closing the exports: %d\n%s%s", code, out, errs)
		}
	}
	for i := range w.halted {
		p := replicas[2+i].Cmd.Process
		kit.Must(t, p.Signal(syscall.SIGSTOP))
		defer func() { _ = p.Signal(syscall.SIGCONT) }()
	}
	answered, lost := w.use(t, at, made.Object)
	t.Logf("%s of %d MiB used; %d calls answered, %d lost", memoryPeak(group), memory>>20, answered, lost)
	select {
	case <-victim.Ended:
		t.Errorf("the server ended: %v", victim.Err)
	default:
	}
	if answered == 0 && w.halted == 0 {
		t.Error("no call was answered: the test proves nothing")
	}
}
