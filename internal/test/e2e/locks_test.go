package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/nfs/rpcbind"
)

// lockRequest asks a guest's agent to lock or unlock a file. The agent is one process, and so one lock owner in each
// guest. With F_OFD_SETLK each open file is another owner, also to the server.
type lockRequest struct {
	File   string
	Kind   string // "fcntl", "flock", or "ofd" and a number for each open file
	Type   int16  // unix.F_RDLCK, F_WRLCK or F_UNLCK
	Block  bool
	Start  int64
	Length int64
}

// lockAnswer is the result. Other is the type of the conflicting lock if "fcntl" fails (F_GETLK).
type lockAnswer struct {
	Held  bool
	Other int16
}

// lockFunction names the guest agent's function for lock requests.
const lockFunction = "lock"

func newLockFunction() kernelclient.Handler {
	var mu sync.Mutex
	open := map[string]*os.File{}
	return func(_ context.Context, in json.RawMessage, _ io.Writer) (any, error) {
		var r lockRequest
		if err := json.Unmarshal(in, &r); err != nil {
			return nil, err
		}
		mu.Lock()
		f := open[r.Kind+r.File]
		if f == nil {
			var err error
			if f, err = os.OpenFile(r.File, os.O_RDWR|os.O_CREATE, 0o666); err != nil {
				mu.Unlock()
				return nil, err
			}
			open[r.Kind+r.File] = f
		}
		mu.Unlock()
		return r.do(int(f.Fd()))
	}
}

func (r *lockRequest) do(fd int) (lockAnswer, error) {
	err := r.call(fd)
	switch {
	case err == nil:
		return lockAnswer{Held: true}, nil
	case !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EACCES):
		return lockAnswer{}, err
	case r.Kind != "fcntl":
		return lockAnswer{}, nil
	}
	l := unix.Flock_t{Type: r.Type, Start: r.Start, Len: r.Length}
	if err := unix.FcntlFlock(uintptr(fd), unix.F_GETLK, &l); err != nil {
		return lockAnswer{}, err
	}
	return lockAnswer{Other: l.Type}, nil
}

func (r *lockRequest) call(fd int) error {
	if r.Kind == "flock" {
		how := map[int16]int{unix.F_RDLCK: unix.LOCK_SH, unix.F_WRLCK: unix.LOCK_EX, unix.F_UNLCK: unix.LOCK_UN}[r.Type]
		if !r.Block {
			how |= unix.LOCK_NB
		}
		return unix.Flock(fd, how)
	}
	l := unix.Flock_t{Type: r.Type, Start: r.Start, Len: r.Length}
	if strings.HasPrefix(r.Kind, "ofd") {
		return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &l)
	}
	return unix.FcntlFlock(uintptr(fd), map[bool]int{false: unix.F_SETLK, true: unix.F_SETLKW}[r.Block], &l)
}

// lockClient is a guest whose mount uses the server's locks.
type lockClient struct {
	*kernelclient.Guest
	t       testing.TB
	version int    // of NFS: 4 needs no other service
	state   string // its disk, with the state of rpc.statd
	mnt     string
}

// lockable skips the test where clients cannot take locks.
func lockable(t *testing.T) {
	t.Helper()
	prereq.Kernel(t, kernelclient.LockingAvailable())
}

// lockGuest boots a machine, and starts the services that locks need.
func lockGuest(s *harness.Site, modules ...string) *lockClient { return lockGuestOf(s, 3, modules...) }

func lockGuestOf(s *harness.Site, version int, modules ...string) *lockClient {
	s.T.Helper()
	if version == 4 {
		modules = append(modules, "nfsv4")
	}
	g, err := s.Network.StartGuest(s.T.Context(), kernelclient.GuestOptions{Kind: kernelclient.UML, MemoryMiB: 512, Modules: modules})
	harness.Must(s.T, err)
	l := &lockClient{Guest: g, t: s.T, version: version, state: s.T.TempDir()}
	l.startLocking()
	return l
}

func (l *lockClient) startLocking() {
	l.t.Helper()
	if l.version == 4 {
		return
	}
	harness.Must(l.t, l.StartLocking(l.t.Context(), l.state))
}

// use mounts a replica's own front end.
func (l *lockClient) use(c *cluster, replica int) *lockClient {
	l.t.Helper()
	addr := netip.MustParseAddrPort(c.file().Replicas[replica].NFS)
	var err error
	l.mnt, err = l.Mount(l.t.Context(), kernelclient.MountOptions{Server: addr.Addr().String(), Port: int(addr.Port()), Version: l.version, Locks: true})
	harness.Must(l.t, err)
	return l
}

func (l *lockClient) ask(t *testing.T, r lockRequest) lockAnswer {
	t.Helper()
	var a lockAnswer
	r.File = path.Join(l.mnt, r.File)
	harness.Must(t, l.Call(t.Context(), lockFunction, r, &a, nil))
	return a
}

// later is ask for requests that block.
func (l *lockClient) later(t *testing.T, r lockRequest) <-chan lockAnswer {
	t.Helper()
	done := make(chan lockAnswer, 1)
	r.File, r.Block = path.Join(l.mnt, r.File), true
	go func() {
		var a lockAnswer
		if err := l.Call(t.Context(), lockFunction, r, &a, nil); err != nil {
			a = lockAnswer{Other: -1}
		}
		done <- a
	}()
	return done
}

// waits verifies that a lock is not granted for a while.
func waits(t *testing.T, done <-chan lockAnswer) {
	t.Helper()
	select {
	case a := <-done:
		t.Fatalf("the lock was granted, or failed, while another had it: %+v", a)
	case <-time.After(time.Second):
	}
}

// granted waits until a lock is granted, and returns how long that took.
func granted(t *testing.T, done <-chan lockAnswer) time.Duration {
	t.Helper()
	began := time.Now()
	a := harness.Receive(t, "the lock", done)
	if !a.Held {
		t.Fatalf("the lock was not granted: %+v", a)
	}
	return time.Since(began)
}

// The times after which a waiter would get its lock in another way than the one under test.
const (
	beforeThePoll  = 25 * time.Second // Linux asks again after 30 s without a callback
	beforeTheLease = time.Minute      // a silent machine loses its locks after 90 s
)

// grantedBy is granted where a later grant would prove nothing.
func grantedBy(t *testing.T, done <-chan lockAnswer, deadline time.Duration) {
	t.Helper()
	took := granted(t, done)
	if took > deadline {
		harness.Hung(t, "the lock came after %v, too late to tell what has brought it", took)
	}
}

// free unlocks a whole file.
func (l *lockClient) free(t *testing.T, kind, file string) {
	t.Helper()
	l.ask(t, lockRequest{File: file, Kind: kind, Type: unix.F_UNLCK})
}

// TestLocksOfTwoMachinesExcludeEachOther: two Linux machines mount two replicas' front ends, with locks.
func TestLocksOfTwoMachinesExcludeEachOther(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	lockable(t)
	testLocks(t, newLab(t, 4).init().start("--rpcbind", "serve").mountable(), 3)
}

// TestLocksByVersion4NeedNoOtherService is the same by NFS version 4, without rpcbind and rpc.statd.
func TestLocksByVersion4NeedNoOtherService(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	testLocks(t, newLab(t, 4).init().start().mountable(), 4)
}

func testLocks(t *testing.T, c *cluster, version int) {
	a, b := lockGuestOf(c.Site, version).use(c, 0), lockGuestOf(c.Site, version).use(c, 1)
	for _, kind := range []string{"fcntl", "flock"} {
		ex := lockRequest{File: kind, Kind: kind, Type: unix.F_WRLCK}
		sh := lockRequest{File: kind, Kind: kind, Type: unix.F_RDLCK}
		t.Run(kind+"/exclusive", func(t *testing.T) {
			if got := a.ask(t, ex); !got.Held {
				t.Fatalf("nobody has it: %+v", got)
			}
			for _, r := range []lockRequest{ex, sh} {
				if got := b.ask(t, r); got.Held || kind == "fcntl" && got.Other != unix.F_WRLCK {
					t.Errorf("type %d while another has it exclusively: %+v", r.Type, got)
				}
			}
			a.free(t, kind, kind)
			if got := b.ask(t, ex); !got.Held {
				t.Errorf("after it was given up: %+v", got)
			}
			if got := a.ask(t, sh); got.Held {
				t.Error("granted to both")
			}
			b.free(t, kind, kind)
		})
		t.Run(kind+"/shared", func(t *testing.T) {
			if !a.ask(t, sh).Held || !b.ask(t, sh).Held {
				t.Error("shared locks exclude each other")
			}
			if a.ask(t, ex).Held {
				t.Error("upgraded while another reads")
			}
			a.free(t, kind, kind)
			b.free(t, kind, kind)
		})
		t.Run(kind+"/blocking", func(t *testing.T) {
			if !a.ask(t, ex).Held {
				t.Fatal("nobody has it")
			}
			done := b.later(t, ex)
			waits(t, done)
			a.free(t, kind, kind)
			grantedBy(t, done, beforeThePoll)
			b.free(t, kind, kind)
		})
	}
	t.Run("ranges", func(t *testing.T) {
		part := func(start, length int64) lockRequest {
			return lockRequest{File: "ranges", Kind: "fcntl", Type: unix.F_WRLCK, Start: start, Length: length}
		}
		for i, s := range []struct {
			who  *lockClient
			r    lockRequest
			want bool
		}{
			{a, part(0, 10), true},
			{b, part(10, 10), true},
			{a, part(5, 10), false},
			{b, part(9, 1), false},
			{a, part(20, 0), true},
			{b, part(1<<40, 1), false},
			{b, part(1<<62, 0), false},
			{a, part(4, 2), true},
		} {
			if got := s.who.ask(t, s.r); got.Held != s.want {
				t.Errorf("step %d: %+v", i, got)
			}
		}
		un := part(0, 5)
		un.Type = unix.F_UNLCK
		a.ask(t, un)
		if !b.ask(t, part(2, 3)).Held || b.ask(t, part(5, 1)).Held {
			t.Error("unlocking the first half of a range did not free just that")
		}
		a.free(t, "fcntl", "ranges")
		b.free(t, "fcntl", "ranges")
	})
	t.Run("as on one machine", func(t *testing.T) { compareLocks(t, a, b) })
	t.Run("the holder's process dies", func(t *testing.T) {
		holder := kernelclient.Job{Args: []string{"python3", "-c", `
import fcntl, sys, os, time
f = open(sys.argv[1], "w")
fcntl.lockf(f, fcntl.LOCK_EX)
print("held", flush=True)
time.sleep(1000)`, path.Join(a.mnt, "dies")}}
		ctx, kill := context.WithCancel(t.Context())
		defer kill()
		held := &harness.LineWatch{Line: "held", Seen: make(chan struct{})}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_, _ = a.Exec(ctx, holder, held, os.Stderr)
		}()
		harness.Receive(t, "the holder to lock", held.Seen)
		done := b.later(t, lockRequest{File: "dies", Kind: "fcntl", Type: unix.F_WRLCK})
		waits(t, done)
		kill()
		<-ended
		t.Logf("granted %v after the process was gone", granted(t, done))
		b.free(t, "fcntl", "dies")
	})
	t.Run("the waiter's front end dies", func(t *testing.T) {
		ex := lockRequest{File: "front", Kind: "fcntl", Type: unix.F_WRLCK}
		a.ask(t, ex)
		done := b.later(t, ex)
		waits(t, done)
		c.running[1].Kill()
		a.free(t, "fcntl", "front")
		c.startReplica(1)
		t.Logf("granted %v after the front end was started again", granted(t, done))
		if a.ask(t, ex).Held {
			t.Error("granted to both")
		}
		b.free(t, "fcntl", "front")
	})
	t.Run("the holder's front end dies", func(t *testing.T) {
		ex := lockRequest{File: "held", Kind: "fcntl", Type: unix.F_WRLCK}
		a.ask(t, ex)
		c.awaitVotes()
		c.running[0].Kill()
		c.startReplica(0)
		harness.RunScript(t, a.Guest, "touch "+path.Join(a.mnt, "again")) // the client learns of the restart, and reclaims its lock
		if b.ask(t, ex).Held {
			t.Error("granted to both")
		}
		a.free(t, "fcntl", "held")
		if !b.ask(t, ex).Held {
			t.Error("the lock is still held after it was given up")
		}
		b.free(t, "fcntl", "held")
	})
	t.Run("the holder's machine loses power", func(t *testing.T) {
		ex := lockRequest{File: "power", Kind: "fcntl", Type: unix.F_WRLCK}
		a.ask(t, ex)
		done := b.later(t, ex)
		waits(t, done)
		a.Kill()
		waits(t, done) // its machine may come back or still be running: the server cannot tell
		again, err := a.Restart(t.Context())
		harness.Must(t, err)
		a.Guest = again
		a.startLocking()
		if version == 4 {
			a.use(c, 0) // the new mount tells the server
		}
		grantedBy(t, done, beforeTheLease)
		if version == 3 {
			a.use(c, 0)
		}
		if a.ask(t, ex).Held {
			t.Error("granted to both")
		}
	})
	t.Run("counting", func(t *testing.T) { c.count(t, a, b) })
}

// compareLocks has two owners on each of two machines lock and unlock random ranges, and compares the results with
// those of four owners on one machine's own file system.
func compareLocks(t *testing.T, guests ...*lockClient) {
	files, steps := tier.Stretch(1, 5), 60
	seed := tier.Seed(t, tier.Drawn(t))
	rng := rand.New(rand.NewPCG(seed, 0))
	ends := []int64{1<<31 - 1, 1 << 31, 1 << 32, 1 << 62, 1<<63 - 1}
	for i := range int64(16) {
		ends = append(ends, i)
	}
	for file := range files {
		name := "random" + strconv.Itoa(file)
		var history []string
		for range steps {
			who, owner := rng.IntN(len(guests)), rng.IntN(2)
			r := lockRequest{File: name, Kind: "ofd" + strconv.Itoa(owner), Type: []int16{unix.F_RDLCK, unix.F_WRLCK, unix.F_UNLCK}[rng.IntN(3)]}
			r.Start = ends[rng.IntN(len(ends))]
			r.Length = ends[rng.IntN(len(ends))] - r.Start // 0 means to the end of the file; below 0 the range ends before Start
			got := guests[who].ask(t, r)
			history = append(history, fmt.Sprintf("machine %d, %+v: %v", who, r, got.Held))

			r.File, r.Kind = "/mnt/"+name, fmt.Sprintf("ofd%d.%d", who, owner)
			var want lockAnswer
			if err := guests[0].Call(t.Context(), lockFunction, r, &want, nil); err != nil {
				t.Fatal(err)
			}
			if got != want {
				t.Fatalf("seed %d: on one machine the last of these is %v:\n%s", seed, want.Held, strings.Join(history, "\n"))
			}
		}
	}
}

// count has processes on both machines increment a number in a file, each time under a lock, and verifies that no
// increment is lost.
func (c *cluster) count(t *testing.T, guests ...*lockClient) {
	processes, rounds := 3, tier.Stretch(4, 20)
	script := `
import fcntl, sys
name, rounds = sys.argv[1], int(sys.argv[2])
for _ in range(rounds):
    with open(name, "a+") as f:
        fcntl.lockf(f, fcntl.LOCK_EX)
        f.seek(0)
        n = int(f.read() or 0)
        f.seek(0)
        f.truncate()
        f.write(str(n + 1))
        f.flush()
        fcntl.lockf(f, fcntl.LOCK_UN)
`
	began := time.Now()
	failed := make(chan error, processes*len(guests))
	for _, g := range guests {
		for range processes {
			go func() {
				job := kernelclient.Job{Args: []string{"python3", "-c", script, path.Join(g.mnt, "number"), strconv.Itoa(rounds)}}
				exit, err := g.Exec(t.Context(), job, os.Stderr, os.Stderr)
				if err == nil && exit != 0 {
					err = fmt.Errorf("it ended with %d", exit)
				}
				failed <- err
			}()
		}
	}
	for range processes * len(guests) {
		if err := <-failed; err != nil {
			t.Error(err)
		}
	}
	want := strconv.Itoa(processes * rounds * len(guests))
	if got := harness.RunScript(t, guests[0].Guest, "cat "+path.Join(guests[0].mnt, "number")); got != want {
		t.Errorf("the number is %s, want %s", got, want)
	}
	t.Logf("%s additions took %v", want, time.Since(began))
}

// TestTheMachinesOwnRpcbindLeadsToTheLocks uses --rpcbind register with Debian's rpcbind, and the printed mount
// command.
func TestTheMachinesOwnRpcbindLeadsToTheLocks(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	lockable(t)
	s := harness.NewSite(t)
	binary := testbin.Bfsd(t)
	ctx := context.WithoutCancel(t.Context())
	// rpcbind's socket is in /run, where the machine's own rpcbind may have one.
	daemon := s.Network.Command(ctx, "unshare", "--mount", "sh", "-c", "mount -t tmpfs none /run; exec rpcbind -f -w")
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = daemon.Process.Kill() // ends it in any state
		_ = daemon.Wait()
	})
	root := fmt.Sprintf("/proc/%d/root", daemon.Process.Pid)
	harness.Await(t, "rpcbind", func() bool {
		_, err := os.Stat(root + rpcbind.Socket)
		return err == nil
	}, func() string { return "not there" })
	srv := s.Launch(s.Network.Command(ctx, "nsenter", fmt.Sprintf("--mount=/proc/%d/ns/mnt", daemon.Process.Pid), "--",
		binary, "plain", "--nfs", net.JoinHostPort(s.Host(), "12049"), "--rpcbind", "register")).AwaitReady()
	g := lockGuest(s)
	g.mnt = "/mnt/by-hand"
	command := regexp.MustCompile(`mount -t nfs .* /mnt\n`).FindString(srv.Output.String())
	harness.RunScript(t, g.Guest, "mkdir "+g.mnt+"; "+strings.Replace(command, " /mnt\n", " "+g.mnt, 1))
	harness.RunScript(t, g.Guest, "python3 -c 'import fcntl; f = open(\""+g.mnt+"/f\", \"w\"); fcntl.lockf(f, fcntl.LOCK_EX)'")
	ask := func(prog, vers uint32, network string) (uint16, error) {
		return rpcbind.Port(t.Context(), siteDialer{s}, netip.MustParseAddr(s.Host()), prog, vers, network)
	}
	for _, c := range []struct {
		prog, vers uint32
		network    string
	}{{100003, 3, "tcp"}, {100005, 3, "udp"}, {100021, 4, "tcp"}, {100021, 4, "udp"}, {100024, 1, "udp"}} {
		if port, err := ask(c.prog, c.vers, c.network); err != nil || port != 12049 {
			t.Errorf("program %d by %s: port %d, %v", c.prog, c.network, port, err)
		}
	}
	harness.RunScript(t, g.Guest, "umount "+g.mnt)
	srv.Stop()
	if port, err := ask(100021, 4, "tcp"); !errors.Is(err, rpcbind.ErrNotRegistered) {
		t.Errorf("after the server has stopped: port %d, %v", port, err)
	}
}

// siteDialer dials from inside the site's network.
type siteDialer struct{ *harness.Site }

func (d siteDialer) DialContext(ctx context.Context, network, address string) (c net.Conn, err error) {
	err = d.Network.Namespace().Do(func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return c, err
}
