package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	wrapperName = "modelled-disk" // as its first argument, this makes a program the wrapper
	doorFD      = 3
)

// Wrap changes a command, which must have no ExtraFiles, so that m answers its syncs. Go runs no
// code between fork and exec, so the process begins as this program, installs the filter, and
// becomes the command. It keeps its pid.
func (m *Model) Wrap(cmd *exec.Cmd) {
	cmd.Args = append([]string{wrapperName, cmd.Path}, cmd.Args...)
	cmd.Path, cmd.ExtraFiles = "/proc/self/exe", []*os.File{m.door}
}

// Available returns why this machine cannot intercept syncs, or nil.
func Available(ctx context.Context) error {
	m, err := New(0)
	if err != nil {
		return err
	}
	probe := exec.CommandContext(ctx, "/bin/sh", "-c", ":")
	m.Wrap(probe)
	out, err := probe.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s (%w)", bytes.TrimSpace(out), err)
	}
	return errors.Join(err, m.Close())
}

// Only init is sure to run on the first thread, and only that one has the parent-death signal.
func init() {
	if len(os.Args) > 2 && os.Args[0] == wrapperName {
		fmt.Fprintln(os.Stderr, become(os.Args[1], os.Args[2:]))
		os.Exit(1)
	}
}

// become returns only if it fails.
func become(path string, args []string) error {
	const ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 2},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("intercept syncs: %w", err)
	}
	// Without the second flag, each signal would begin a flush anew.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("intercept syncs, which needs seccomp of Linux 5.19: %w", errno)
	}
	if err := unix.Sendmsg(doorFD, []byte{0}, unix.UnixRights(int(listener)), nil, 0); err != nil {
		return fmt.Errorf("send the listener for syncs: %w", err)
	}
	unix.CloseOnExec(doorFD)
	return fmt.Errorf("run %s: %w", path, unix.Exec(path, args, os.Environ()))
}

// receiveListener receives what become has sent.
func receiveListener(door int) (int, error) {
	control := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(door, make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return 0, fmt.Errorf("receive a listener for syncs: %w", err)
	}
	if messages, _ := unix.ParseSocketControlMessage(control[:n]); len(messages) == 1 {
		if fds, _ := unix.ParseUnixRights(&messages[0]); len(fds) == 1 {
			return fds[0], nil
		}
	}
	return 0, errors.New("receive a listener for syncs: the message has none")
}
