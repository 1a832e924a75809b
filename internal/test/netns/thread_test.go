package netns

import (
	"syscall"
	"testing"

	"bfsd/internal/test/prereq"
)

// Closing a namespace must not end the thread that serves it: the kernel would terminate all processes that this thread started
// before, also those of other tests.
func TestClosingANamespaceEndsNoProcessesOfOthers(t *testing.T) {
	prereq.Kernel(t, Available())
	home, err := New(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		cmd := home.Command(t.Context(), "sleep", "60")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		for range 4 {
			n, err := New(t.Context())
			if err == nil {
				err = n.Close()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		select {
		case err := <-ended:
			t.Fatalf("a process ended with a namespace that was not its own: %v", err)
		default:
		}
		if err := cmd.Process.Signal(syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err == nil {
			t.Error("a killed process ended without an error")
		}
	}
	if err := home.Close(); err != nil {
		t.Error(err)
	}
}
