package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// With the argument "hang" this program ignores SIGTERM.
func TestMain(m *testing.M) {
	kernelclient.Agent(nil)
	if len(os.Args) == 2 && os.Args[1] == "hang" {
		signal.Ignore(syscall.SIGTERM)
		fmt.Println("ready")
		time.Sleep(Patience)
		return
	}
	m.Run()
}

// hurry makes each wait miss its deadline, and promises a second try.
func hurry(t testing.TB) {
	t.Setenv(tier.FirstTry, "1")
	deadline = 0
	t.Cleanup(func() { deadline = Patience })
}

func awaitInVain(t testing.TB) {
	Await(t, "the writers", func() bool { return false }, func() string { return "still" })
}

func TestAMissedDeadlineFailsOnTheFirstTry(t *testing.T) {
	hurry(t)
	for name, wait := range map[string]func(testing.TB){
		"Await":     awaitInVain,
		"Receive":   func(t testing.TB) { Receive(t, "nothing", make(chan int)) },
		"a context": func(t testing.TB) { Must(t, context.DeadlineExceeded) },
		"a socket":  func(t testing.TB) { Must(t, syscall.ETIMEDOUT) },
		"a command": func(t testing.TB) { _ = Finish(t, exec.Command(os.Args[0], "hang")) },
	} {
		if got := kit.Ending(t, wait); !strings.HasPrefix(got, "failed") {
			t.Errorf("%s ends with %q", name, got)
		}
	}
}

func TestAnIgnoredSIGTERMFailsWithGoroutines(t *testing.T) {
	got := kit.Ending(t, func(t testing.TB) {
		srv := Local(t).Launch(exec.Command(os.Args[0], "hang")).AwaitReady()
		hurry(t)
		srv.Stop()
	})
	if !strings.HasPrefix(got, "failed") || !strings.Contains(got, "harness.TestMain(") {
		t.Errorf("the test ends with %q", got)
	}
}

func TestAHangShowsTheGoroutinesOfAllProcessesOfUp(t *testing.T) {
	tier.Long(t)
	up, _ := StartUp(Local(t), t.TempDir())
	hurry(t)
	t.Run("in a subtest", func(t *testing.T) { kit.Ending(t, awaitInVain) })
	if got := strings.Count(up.Output.String(), "SIGQUIT: quit"); got < 5 {
		t.Errorf("%d processes have printed their goroutines, want four replicas and a gateway", got)
	}
}

func TestAFrozenGuestGetsASecondTry(t *testing.T) {
	tier.Long(t)
	prereq.Kernel(t, kernelclient.UML.Available())
	s := NewSite(t)
	s.Launch(exec.Command("sleep", "600")).mayFail = true
	var kernel *exec.Cmd
	g, err := s.Network.StartGuest(t.Context(), kernelclient.GuestOptions{
		Kind: kernelclient.UML, MemoryMiB: 256, SilenceMax: 12 * time.Second, HangGrace: time.Second,
		Wrap: func(cmd *exec.Cmd) { kernel = cmd },
	})
	Must(t, err)
	kit.Must(t, kernel.Process.Signal(syscall.SIGSTOP))
	request := func(t testing.TB) { RunScript(t, g, "sleep 600") }
	t.Run("stopped", func(t *testing.T) {
		hurry(t)
		for i, wait := range []func(testing.TB){request, request, awaitInVain} {
			if got := kit.Ending(t, wait); !strings.HasPrefix(got, "skipped: "+tier.RanOutOfTime) {
				t.Errorf("wait %d ends with %q", i, got)
			}
		}
	})
}
