package observe

import "testing"

func TestAHalfFullDiskIsNotLow(t *testing.T) {
	for free, want := range map[uint64]bool{16 << 30: false, 100 << 20: true} {
		if got := (&DiskUse{Bytes: 100 << 30, FreeBytes: free}).Low(); got != want {
			t.Errorf("with %d bytes free, Low is %v", free, got)
		}
	}
}
