// Package disk counts the syncs of any program, and can make each take a fixed time. With its files
// on a tmpfs, a server then has a model of a disk that it shares with nobody.
//
// The program runs under a seccomp filter that stops it at fsync and fdatasync until this process
// lets it go on (seccomp_unotify(2), Linux 5.19). The package sees no other way to sync, such as
// O_SYNC or a kernel thread. Start reading at Model.
package disk

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Model answers the syncs of the processes that [Model.Wrap] has prepared, and of their children.
// Syncs do not queue: each takes the flush time, however many others are in progress.
type Model struct {
	flush time.Duration
	door  *os.File // new processes send their filter's listener through this socket
	syncs atomic.Uint64
	ended chan error

	// Only serve uses these.
	polled  []unix.PollFd // the other end of door, then the listeners
	waiting []call        // in the order in which they are due
}

// call is a sync that waits for its answer.
type call struct {
	listener int32
	id       uint64
	due      time.Time
}

// New returns a model whose syncs take flush longer. With 0 it only counts.
func New(flush time.Duration) (*Model, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("model a disk: %w", err)
	}
	m := &Model{
		flush: flush, door: os.NewFile(uintptr(pair[0]), "disk"), ended: make(chan error, 1),
		polled: []unix.PollFd{{Fd: int32(pair[1]), Events: unix.POLLIN}},
	}
	go func() {
		err := m.serve()
		for _, p := range m.polled {
			unix.Close(int(p.Fd))
		}
		m.ended <- err
	}()
	return m, nil
}

// Syncs returns the number of syncs so far.
func (m *Model) Syncs() uint64 { return m.syncs.Load() }

// Close ends the model. Stop the processes first: from now on their syncs fail.
func (m *Model) Close() error { return errors.Join(m.door.Close(), <-m.ended) }

// serve waits in the kernel, because the runtime's timers are late by up to a millisecond.
func (m *Model) serve() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0) // otherwise each flush may take 50 µs more
	for {
		if _, err := unix.Ppoll(m.polled, m.answer(), nil); errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return fmt.Errorf("wait for syncs: %w", err)
		}
		for i := len(m.polled) - 1; i > 0; i-- {
			if p := m.polled[i]; p.Revents&unix.POLLIN != 0 {
				m.receive(p.Fd)
			} else if p.Revents&unix.POLLHUP != 0 { // all of its processes have ended
				m.waiting = slices.DeleteFunc(m.waiting, func(c call) bool { return c.listener == p.Fd })
				m.polled = slices.Delete(m.polled, i, i+1)
				unix.Close(int(p.Fd))
			}
		}
		if door := m.polled[0]; door.Revents&unix.POLLHUP != 0 {
			return nil
		} else if door.Revents != 0 {
			listener, err := receiveListener(int(door.Fd))
			if err != nil {
				return err
			}
			m.polled = append(m.polled, unix.PollFd{Fd: int32(listener), Events: unix.POLLIN})
		}
	}
}

func (m *Model) receive(listener int32) {
	var notice struct { // seccomp_notif
		id uint64
		_  [72]byte
	}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&notice)))
	if errno != 0 {
		return // a signal has interrupted the caller, which repeats its call
	}
	m.syncs.Add(1)
	m.waiting = append(m.waiting, call{listener, notice.id, time.Now().Add(m.flush)})
}

// answer lets the calls go on that are due. It returns the time until the next; nil if none waits.
func (m *Model) answer() *unix.Timespec {
	for ; len(m.waiting) > 0; m.waiting = m.waiting[1:] {
		c := m.waiting[0]
		if left := time.Until(c.due); left > 0 {
			wait := unix.NsecToTimespec(left.Nanoseconds())
			return &wait
		}
		reply := struct { // seccomp_notif_resp
			id    uint64
			_     [12]byte
			flags uint32
		}{id: c.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		// Any other error means that the caller was killed.
		for errno := unix.EINTR; errno == unix.EINTR; {
			_, _, errno = unix.Syscall(unix.SYS_IOCTL, uintptr(c.listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&reply)))
		}
	}
	return nil
}

// InMemory reports whether a directory is on a tmpfs, where a sync costs nothing.
func InMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && fs.Type == unix.TMPFS_MAGIC
}
