// Package tier divides the tests between make test, make check, make test-long and make test-hours.
// They set BFSD_TIER to nothing, check, long and hours.
//
// Each tier includes the one before it. A test that does not call this package is in the first tier,
// unless its package is no part of the product (internal/test/tiers.mk): then it is in the check.
package tier

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
)

const (
	first = iota
	check
	long
	hours
)

// current reads the variable each time, because go test only notices what a running test reads.
// Otherwise it would reuse the results of another tier.
func current() int {
	name := os.Getenv("BFSD_TIER")
	tier := slices.Index([]string{first: "", check: "check", long: "long", hours: "hours"}, name)
	if tier < 0 {
		panic(fmt.Sprintf("BFSD_TIER is %q: set it to check, long or hours, or unset it", name))
	}
	return tier
}

// Check leaves a test or a subtest to the merge check. It must have no limit on real time, apart
// from a generous deadline for hangs.
func Check(t testing.TB) {
	t.Helper()
	if current() < check {
		t.Skip("runs with BFSD_TIER=check (make check)")
	}
}

// withSlow is the variable that adds the slow tests to the first tier.
const withSlow = "BFSD_SLOW"

// Slow is Check for a test of a few seconds at most. Such a test also takes part where the first
// tier is repeated at a multiple of its cost, as with the race detector.
func Slow(t testing.TB) {
	t.Helper()
	if os.Getenv(withSlow) == "" {
		Check(t)
	}
}

// Long leaves a test or a subtest to make test-long. No merge waits for it.
func Long(t testing.TB) {
	t.Helper()
	if current() < long {
		t.Skip("runs with BFSD_TIER=long (make test-long)")
	}
}

// Timed is Long for a test that would be Slow, but has a limit on real time. Like a slow test, it
// also runs with the race detector.
func Timed(t testing.TB) {
	t.Helper()
	if os.Getenv(withSlow) == "" {
		Long(t)
	}
}

// Hours leaves a test or a subtest to make test-hours.
func Hours(t testing.TB) {
	t.Helper()
	if current() < hours {
		t.Skip("runs with BFSD_TIER=hours (make test-hours)")
	}
}

// Pick returns the size of a test, such as its number of seeds: small in make test, else large.
func Pick[T any](small, large T) T {
	if current() < check {
		return small
	}
	return large
}

// Daily returns large in make test-long and make test-hours. Otherwise it returns usual.
func Daily[T any](usual, large T) T {
	if current() < long {
		return usual
	}
	return large
}

// Third reports whether this is make test-hours, be it brief or not.
func Third() bool { return current() == hours }

// Stretch returns full in make test-hours, unless BFSD_BRIEF is set. Otherwise it returns usual.
func Stretch[T any](usual, full T) T {
	if !Third() || os.Getenv("BFSD_BRIEF") != "" {
		return usual
	}
	return full
}

// Size returns BFSD_SIZE, or else usual. Each test or benchmark that calls it says what it counts:
// worlds, crashes, seconds or MiB.
func Size(t testing.TB, usual int) int {
	t.Helper()
	return int(number(t, "BFSD_SIZE", uint64(usual)))
}

func number(t testing.TB, variable string, usual uint64) uint64 {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return usual
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s is %q: set it to a whole number", variable, text)
	}
	return n
}
