package observe

import (
	"strings"
	"testing"
)

func TestAHalfFullDiskIsNotLow(t *testing.T) {
	for free, want := range map[uint64]bool{16 << 30: false, 100 << 20: true} {
		if got := (&DiskUse{Bytes: 100 << 30, FreeBytes: free}).Low(); got != want {
			t.Errorf("with %d bytes free, Low is %v", free, got)
		}
	}
}

func TestAFullDiskIsNoUnknownOne(t *testing.T) {
	for capacity, known := range map[uint64]bool{0: false, 100 << 30: true} {
		d := &DiskUse{CapacityBytes: capacity}
		if d.Low() != known || strings.Contains(d.String(), "0 bytes free") != known {
			t.Errorf("with 0 of %d bytes free, Low is %v: %v", capacity, d.Low(), d)
		}
	}
}
