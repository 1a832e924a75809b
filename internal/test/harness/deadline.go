package harness

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// Patience is the one deadline of a test with real processes: how long it waits for what must
// happen. It bounds a hang only, and a test that misses it ends by Hung. Limits on pauses
// belong in simulated time (internal/test/limits).
const Patience = kit.Patience

// deadline is Patience, except in the tests of this package.
var deadline = Patience

// Await polls until the condition holds, as no event comes from other processes.
func Await(t testing.TB, what string, holds func() bool, state func() string) {
	t.Helper()
	for began := time.Now(); !holds(); {
		waited := time.Since(began)
		if waited > deadline {
			Hung(t, "waited %v for %s; it is: %s", Patience, what, state())
		}
		time.Sleep(min(50*time.Millisecond+waited/20, time.Second))
	}
}

// Receive returns the next value of a channel, which must come within Patience.
func Receive[T any](t testing.TB, what string, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(deadline):
		Hung(t, "waited %v for %s", Patience, what)
	}
	return value
}

// InTime ends the test if err is a deadline that a guest or another process has missed.
func InTime(t testing.TB, err error) {
	t.Helper()
	if errors.Is(err, kernelclient.ErrFrozen) {
		tier.OutOfTime(t, "%v", err)
	}
	if errors.Is(err, syscall.ETIMEDOUT) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		Hung(t, "%v", err)
	}
}

// Must is kit.Must for a request to a guest or another process.
func Must(t testing.TB, err error) {
	t.Helper()
	InTime(t, err)
	kit.Must(t, err)
}

// Finish runs a command, which must end within Patience, and returns the error of cmd.Wait.
func Finish(t testing.TB, cmd *exec.Cmd) error {
	t.Helper()
	cmd.WaitDelay = Patience // its children may keep its output open
	kit.Must(t, cmd.Start())
	return Wait(t, cmd)
}

// Wait is Finish for a command that has started.
func Wait(t testing.TB, cmd *exec.Cmd) error {
	t.Helper()
	ended := make(chan struct{})
	watchdog := time.AfterFunc(deadline, func() { quit(cmd.Process, ended) })
	err := cmd.Wait()
	close(ended)
	inTime := watchdog.Stop()
	if !inTime {
		Hung(t, "%v has not ended after %v, and has said:\n%v", cmd.Args, Patience, cmd.Stderr)
	}
	return err
}

// CombinedOutput is Finish, and also returns all that the command has printed.
func CombinedOutput(t testing.TB, cmd *exec.Cmd) (string, error) {
	t.Helper()
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := Finish(t, cmd)
	return out.String(), err
}
