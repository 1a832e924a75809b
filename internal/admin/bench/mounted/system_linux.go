package mounted

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// mountOf asks the kernel for the mount's ID, since paths mislead where one mount hides another.
func mountOf(dir string) Mount {
	f, err := os.Open(dir)
	if err != nil {
		return Mount{}
	}
	defer f.Close()
	// Without /proc both are empty, and the mount is unknown.
	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", f.Fd()))
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	_, id, _ := strings.Cut(string(info), "mnt_id:\t")
	id, _, _ = strings.Cut(id, "\n")
	return findMount(string(mounts), id)
}

// findMount reads lines of the form "ID PARENT DEVICE ROOT POINT ... - TYPE SOURCE OPTIONS".
func findMount(mountinfo, id string) Mount {
	for line := range strings.SplitSeq(mountinfo, "\n") {
		before, after, _ := strings.Cut(line, " - ")
		mount, super := strings.Split(before, " "), strings.Split(after, " ")
		if len(mount) < 5 || len(super) < 3 || mount[0] != id {
			continue
		}
		m := Mount{Type: super[0], Source: super[1], point: mount[4]}
		for option := range strings.SplitSeq(super[2], ",") {
			if version, ok := strings.CutPrefix(option, "vers="); ok && strings.HasPrefix(m.Type, "nfs") {
				m.NFSVersion = version
			}
		}
		return m
	}
	return Mount{}
}

// Go runs f in a new goroutine that stays off the main thread. Linux gives a process's signals to
// that thread even while it waits for an NFS server, and their handler would wait with it.
func Go(f func()) {
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if unix.Gettid() != unix.Getpid() {
			f()
			return
		}
		moved := make(chan struct{})
		Go(func() {
			close(moved)
			f()
		})
		<-moved
	}()
}
