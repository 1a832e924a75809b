package pauses

import (
	"os"
	"strings"
	"testing"
)

func TestThePageIsFoundInEachLayout(t *testing.T) {
	for maps, want := range map[string]uintptr{
		"7000-b000 r--p 00000000 00:00 0  [vvar]\nb000-d000 r-xp 00000000 00:00 0  [vdso]\n":        0x8000,
		"7000-b000 r--p 00000000 00:00 0  [vvar]\nb000-d000 r--p 00000000 00:00 0  [vvar_vclock]\n": 0xb000,
		"7000-8000 r--p 00000000 00:00 0  [vvar]\n8000-a000 r-xp 00000000 00:00 0  [vdso]\n":        0, // gVisor
		"": 0,
	} {
		if got := pageAddress(maps); got != want {
			t.Errorf("got %#x, want %#x, in\n%s", got, want, maps)
		}
	}
}

func TestTheKernelAgreesAboutThisMachine(t *testing.T) {
	processors, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		t.Fatal(err)
	}
	c := NewClock(1)
	if guest := strings.Contains(string(processors), " hypervisor"); c.guest != guest {
		t.Errorf("the machine counts as a guest: %t; by the kernel: %t", c.guest, guest)
	}
	clocks, _ := os.ReadFile("/sys/devices/system/clocksource/clocksource0/available_clocksource") // a sandbox may hide it
	if c.version != nil && len(clocks) > 0 && !strings.Contains(string(clocks), "kvm-clock") {
		t.Errorf("KVM's page was found, but the kernel has only the clocks %s", clocks)
	}
	t.Logf("guest: %t, KVM's page: %t", c.guest, c.version != nil)
}
