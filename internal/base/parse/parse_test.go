package parse

import (
	"strings"
	"testing"
	"time"
)

// check gives read each text, and expects its value or an error with its advice.
func check[T comparable](t *testing.T, read func(string) (T, error), values map[string]T, refused map[string][]string) {
	t.Helper()
	for text, want := range values {
		if got, err := read(text); got != want || err != nil {
			t.Errorf("%q is %v, want %v: %v", text, got, want, err)
		}
	}
	for advice, texts := range refused {
		for _, text := range texts {
			if got, err := read(text); err == nil || !strings.Contains(err.Error(), advice) {
				t.Errorf("%q is %v, want an error with %q: %v", text, got, advice, err)
			}
		}
	}
}

func TestSizesAreReadAsPeopleWriteThem(t *testing.T) {
	check(t, Size, map[string]uint64{
		"8GiB": 8 << 30, " 1\u00a0GB ": 1e9, "8589934592": 8 << 30, "1.5gi": 3 << 29, ".5k": 500, "4096.0": 4096,
		"1,000,000": 1e6, "1,024MiB": 1 << 30, "1_000": 1000, "512 bytes": 512, "0": 0,
		"805306368.00": 768 << 20, "858993459.2": 858993459, // as bc prints 0.75*2^30 and 0.8*2^30
	}, map[string][]string{
		"with a point": {"1,5GiB", "0,500GiB", "1,25 TB", "1,0000", "1.000,5MB", ",5G"},
		"add a unit":   {"1.5", "500.000", "0.5B", "1.000.000"},
		"write 8GiB":   {"", "much", "GiB", "-1", "1e9", "1 000", "8GiB 2", "16EiB", "50%", "1.2.3G"},
	})
}

func TestCountsAreDecimalUnlessTheySaySo(t *testing.T) {
	check(t, func(text string) (uint64, error) { return Count(text, 32) },
		map[string]uint64{"0": 0, "010": 10, "08": 8, "4,000,000": 4e6, "4_000": 4000, "0x2a": 42, "+3": 3},
		map[string][]string{"whole number": {"", "1,5", "1.000", "-1", "4k"}, "4294967295": {"4294967296"}})
}

func TestDurationsHaveDaysAndWeeks(t *testing.T) {
	check(t, Duration, map[string]time.Duration{
		"0": 0, "5µs": 5000, "1m0s": time.Minute, "90 min": 90 * time.Minute, "1d12h": 36 * time.Hour,
		"1.5d": 36 * time.Hour, "1 week 1 day": 192 * time.Hour,
		"1H": time.Hour, "1hr": time.Hour, "2hrs": 2 * time.Hour, "10mins": 10 * time.Minute, "2 Days": 48 * time.Hour,
	}, map[string][]string{
		"write 30s": {"", "5", "d", "1h30", "1d-2h", "-1s", "1M", "1:30", "1..5h"},
		"comma":     {"1,5h"},
		"too long":  {"99999w", "9999w2000000h"},
	})
}

func TestNamesLoseOnlyTheirSpaces(t *testing.T) {
	check(t, Name, map[string]string{" Desk-1.a_b ": "Desk-1.a_b"},
		map[string][]string{"letters": {"", " ", "my desk", "a;b", "büro", "desk\u200b", strings.Repeat("a", 65)}})
}
