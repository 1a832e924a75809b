package terminal

import (
	"strings"
	"testing"
)

func TestCountsAgreeWithTheirNouns(t *testing.T) {
	for want, got := range map[string]string{
		"0 files":                 Count(0, "file"),
		"1 file":                  Count(uint64(1), "file"),
		"2 directories":           Count(2, "directory"),
		"1 file or directory":     Inodes(1),
		"0 files and directories": Inodes(0),
		"replica 1":               List("replica", []string{"1"}),
		"replicas 1, 2 and 3":     List("replica", []string{"1", "2", "3"}),
		"2 batches":               Count(2, "batch"),
		"2 gateways":              Count(2, "gateway"),
		"12000 older snapshots":   Count(12000, "older snapshot"),
		"4294967297 hard links":   Count(uint64(1<<32+1), "hard link"),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestACellCannotForgeColumnsOrRows(t *testing.T) {
	var out strings.Builder
	table := NewTable(&out, "name", "in use")
	table.Row("a\tb\nc\x1b\f", 7)
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
	if want := "NAME                 IN USE\n" + `a\x09b\x0ac\x1b\x0c  7` + "\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestASizeNeverReachesTheNextUnit(t *testing.T) {
	for n, want := range map[uint64]string{
		0: "0 bytes", 1: "1 byte", 1023: "1023 bytes", 1024: "1.0 KiB",
		1<<20 - 52: "1023.9 KiB", 1<<20 - 51: "1.0 MiB", 1<<30 - 1: "1.0 GiB", 1<<64 - 1: "16.0 EiB",
	} {
		if got := Size(n); got != want {
			t.Errorf("%d bytes are %q, want %q", n, got, want)
		}
	}
}
