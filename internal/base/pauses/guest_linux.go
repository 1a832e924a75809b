//go:build !amd64

package pauses

import (
	"os"
	"runtime"
	"sync/atomic"
)

// isGuest reports whether a hypervisor may run the machine. On Arm, Linux offers KVM if no other has that level of privilege.
func isGuest() bool {
	_, err := os.Stat("/sys/class/misc/kvm")
	return runtime.GOARCH != "arm64" || err != nil
}

// kvmVersion is nil: only x86 has the page.
func kvmVersion() *atomic.Uint32 { return nil }
