package conformance

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// The Go runtime changes the credentials of all threads. These functions change only the calling thread's, as file servers do.

func setGroups(groups []uint32) error {
	first := unsafe.Pointer(unsafe.SliceData(groups))
	if _, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(groups)), uintptr(first), 0); errno != 0 {
		return errno
	}
	return nil
}

// setIDs makes the call setresuid or setresgid.
func setIDs(call uintptr, id, saved uint32) error {
	if _, _, errno := unix.RawSyscall(call, uintptr(id), uintptr(id), uintptr(saved)); errno != 0 {
		return errno
	}
	return nil
}
