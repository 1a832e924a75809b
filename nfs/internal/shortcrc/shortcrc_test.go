package shortcrc

import (
	"hash/crc32"
	"testing"
)

// Stateids and the duplicate-request cache have these sums, so all releases must agree on them.
func TestSumIsTheStandardChecksum(t *testing.T) {
	var data []byte
	for i := range 300 {
		if want := crc32.ChecksumIEEE(data); Sum(data) != want || Sum(string(data)) != want {
			t.Fatalf("%x has the sums %x and %x, want %x", data, Sum(data), Sum(string(data)), want)
		}
		data = append(data, byte(i*37))
	}
}
