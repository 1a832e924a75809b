package pauses

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"unsafe"
)

func cpuid(leaf uint32) (a, b, c uint32)

// isGuest reports whether a hypervisor runs the machine.
func isGuest() bool {
	_, _, features := cpuid(1)
	return features&(1<<31) != 0
}

// isKVM tells KVM from hypervisors that only imitate its clock, as VirtualBox does. They report no stolen time.
func isKVM() bool {
	const (
		nameLeaf, featuresLeaf = 0x40000000, 0x40000001
		name                   = 'K' | 'V'<<8 | 'M'<<16 | 'K'<<24
		stolenTime             = 1 << 5
	)
	_, hypervisor, _ := cpuid(nameLeaf)
	features, _, _ := cpuid(featuresLeaf)
	return isGuest() && hypervisor == name && features&stolenTime != 0
}

// timePage is the beginning of KVM's page, pvclock_vcpu_time_info in the kernel's documentation.
type timePage struct {
	version atomic.Uint32
	_       [20]byte
	factor  uint32 // from cycles to nanoseconds, with its highest bit set
	_       int8
	flags   uint8
}

// stable is the flag with which KVM says that all processors have the same time. Linux maps no other page.
const stable = 1

// kvmVersion returns the version of the first processor's page, or nil if the process has no such page.
func kvmVersion() (version *atomic.Uint32) {
	maps, err := os.ReadFile("/proc/self/maps")
	address := pageAddress(string(maps))
	if err != nil || address == 0 || !isKVM() {
		return nil
	}
	// A kernel that has never used KVM's clock leaves a hole there.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }()
	page := (*timePage)(unsafe.Add(nil, address))
	if page.version.Load() == 0 || page.factor>>31 == 0 || page.flags&stable == 0 {
		return nil
	}
	return &page.version
}

// pageAddress returns the page's place in a process with these mappings, or 0. Since Linux 6.13 it
// has a mapping of its own. Before that, it is the second page of the vDSO's data.
func pageAddress(maps string) (address uintptr) {
	const pageSize = 4096
	for line := range strings.Lines(maps) {
		var from, to uintptr
		_, _ = fmt.Sscanf(line, "%x-%x", &from, &to) // both stay 0
		switch {
		case strings.HasSuffix(line, " [vvar_vclock]\n"):
			return from
		case strings.HasSuffix(line, " [vvar]\n") && to-from > pageSize:
			address = from + pageSize
		}
	}
	return address
}
