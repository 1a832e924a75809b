package kernelclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// newUserModeNetwork returns a network for guests of kind UML, or skips the test and says what to install.
func newUserModeNetwork(t *testing.T) *Network {
	t.Helper()
	n := newNetwork(t)
	prereq.Kernel(t, UML.Available())
	return n
}

// startUserModeLinux starts a small guest of kind UML, or skips the test.
func startUserModeLinux(t *testing.T, options GuestOptions) *Guest {
	t.Helper()
	options.Kind, options.MemoryMiB = UML, 256
	return startGuest(t, newUserModeNetwork(t), options)
}

// The kernel ends if a timer interrupt meets it before it has its clock, so a boot gets none from outside.
func TestAGuestBootsWhileInterruptsAreRepeated(t *testing.T) {
	t.Parallel()
	startUserModeLinux(t, GuestOptions{interruptInterval: 20 * time.Microsecond})
}

// A boot that takes too long is repeated a few times. Then the error shows what the guest's processes do.
func TestABootThatHangsIsGivenUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newUserModeNetwork(t)
	// The kernel waits for a day before it mounts its root. One that is only slow may answer in time, or end before the report.
	hang := func(kernel *exec.Cmd) { kernel.Args = append(kernel.Args, "rootdelay=86400") }
	_, err := n.StartGuest(t.Context(), GuestOptions{Kind: UML, MemoryMiB: 256, BootTimeout: 20 * time.Millisecond, Wrap: hang})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("a guest whose boot hangs: %v; want that it takes too long", err)
	}
	if boots := len(n.guests); boots != bootsMax || !strings.Contains(err.Error(), "its processes") {
		t.Errorf("%d boots, want %d; the last ended with: %v", boots, bootsMax, err)
	}
	g, err := n.StartGuest(t.Context(), GuestOptions{Kind: UML, MemoryMiB: 256})
	if err != nil {
		t.Fatal("the next guest on the same network:", err)
	}
	if _, err := g.Exec(t.Context(), Job{Args: []string{"true"}}, nil, nil); err != nil {
		t.Error(err)
	}
}

// An agent that is refused ends its guest, and the report would have no processes to show.
func TestALateGuestIsNotRefusedWhileItIsReported(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	g := startGuest(t, n, GuestOptions{Kind: Native})
	listener, err := n.Listen(t.Context(), Address+":0")
	kit.Must(t, err)
	defer listener.Close()
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if err := g.accept(expired, listener); !errors.Is(err, ErrFrozen) {
		t.Fatalf("no agent has connected: %v; want that the guest froze", err)
	}
	late, err := n.Dial(t.Context(), listener.Addr().String())
	kit.Must(t, err)
	late.Close()
}

// A lost timer interrupt, which happens now and then, delays a guest only briefly.
func TestAGuestThatLosesTimerInterruptsGoesOn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	g := startUserModeLinux(t, GuestOptions{})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var naps, losing error
	var both sync.WaitGroup
	both.Go(func() { naps = g.Call(ctx, "naps", 1000, nil, nil) }) // takes some seconds; each nap ends by a timer interrupt
	both.Go(func() {
		// Debug from another process, because this one waits for the guest's process and would be notified of each stop.
		debugger := exec.CommandContext(ctx, os.Args[0])
		debugger.Env = append(os.Environ(), fmt.Sprintf("%s=%d", loseVariable, g.process.Cmd.Process.Pid))
		if out, err := debugger.CombinedOutput(); err != nil {
			losing = fmt.Errorf("suppress %d timer interrupts of the guest: %w: %s", lostInterrupts, err, out)
		}
	})
	both.Wait()
	if err := errors.Join(naps, losing); err != nil {
		t.Error(err)
	}
}

// loseVariable turns the test binary into a program that suppresses lostInterrupts timer interrupts of the user-mode Linux
// process with this id.
const (
	loseVariable   = "KERNELCLIENT_TEST_LOSE_INTERRUPTS_OF"
	lostInterrupts = 5
)

// loseTimerInterrupts attaches to a user-mode Linux process as a debugger and suppresses count of its timer signals.
func loseTimerInterrupts(number string, count int) error {
	pid, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	runtime.LockOSThread() // ptrace requires the same thread throughout
	defer runtime.UnlockOSThread()
	if err := unix.PtraceSeize(pid); err != nil {
		return fmt.Errorf("debug the guest: %w", err)
	}
	if err := unix.PtraceInterrupt(pid); err != nil {
		return fmt.Errorf("stop the guest: %w", err)
	}
	const timer = -2 // SI_TIMER, sigaction(2)
	for {
		var status unix.WaitStatus
		if _, err := unix.Wait4(pid, &status, unix.WALL, nil); err != nil {
			return fmt.Errorf("wait for the guest to stop: %w", err)
		}
		if !status.Stopped() {
			return fmt.Errorf("the guest ended: status %#x", uint32(status))
		}
		pass := int(status.StopSignal())
		switch {
		case status.TrapCause() > 0: // stopped by this debugger
			pass = 0
		case status.StopSignal() == unix.SIGALRM:
			code, err := signalCode(pid)
			if err != nil {
				return err
			}
			if code == timer {
				pass = 0
				count--
			}
		}
		if count == 0 {
			if err := unix.PtraceDetach(pid); err != nil { // without delivering this signal
				return fmt.Errorf("detach from the guest: %w", err)
			}
			return nil
		}
		if err := unix.PtraceCont(pid, pass); err != nil {
			return fmt.Errorf("continue the guest: %w", err)
		}
	}
}

// signalCode returns the origin of the signal that stopped a debugged process (si_code).
func signalCode(pid int) (int32, error) {
	var info unix.Siginfo
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GETSIGINFO, uintptr(pid), 0, uintptr(unsafe.Pointer(&info)), 0, 0); errno != 0 {
		return 0, fmt.Errorf("get the origin of a signal: %w", errno)
	}
	return info.Code, nil
}

func TestAFrozenGuestIsReportedWithWhatItsProcessesDo(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	g := startUserModeLinux(t, GuestOptions{SilenceMax: 4 * time.Second, HangGrace: time.Second})
	if err := unix.Kill(g.process.Cmd.Process.Pid, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	err := g.Call(t.Context(), "wait", nil, nil, nil)
	if err == nil {
		t.Fatal("a stopped guest replied")
	}
	if !errors.Is(err, unix.ETIMEDOUT) {
		t.Errorf("not reported as a timeout: %v", err)
	}
	for _, want := range []string{"it froze: it answered nothing for 4s", "T (stopped), 0 ms of processor time in 200ms", "t (tracing stop)", "its console:"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the report lacks %q", want)
		}
	}
	t.Log(err)
}
