// Package syscalls has what package os does for its callers, for code that makes system calls itself.
package syscalls

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Restart repeats a system call that a signal has interrupted. FUSE and SMB mounts return EINTR
// despite SA_RESTART, and the runtime signals its own threads to preempt them.
func Restart(call func() (int, error)) (int, error) {
	for {
		n, err := call()
		if !errors.Is(err, unix.EINTR) {
			return n, err
		}
	}
}

// RestartErr is Restart for a call that returns only an error.
func RestartErr(call func() error) error {
	_, err := Restart(func() (int, error) { return 0, call() })
	return err
}
