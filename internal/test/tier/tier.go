// Package tier divides the tests between make test, make test-long and make test-hours. They set
// BFSD_TIER to nothing, long and hours. A test that does not call this package is in the first tier,
// unless its package is no part of the product (TOOLS in internal/test/tiers.mk).
//
// make test-long selects each test whose function calls Long, Slow or Pick, so it must call
// these itself, not through a helper. make test-hours selects each test that calls Hours, Stretch or
// Third, also through helpers in its own directory. Its brief form selects those that call Hours.
// internal/test/suite checks that no test escapes the three.
package tier

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"
)

const (
	first = iota
	long
	hours
)

// current reads the variable each time, because go test only notices what a running test reads.
// Otherwise it would reuse the results of another tier.
func current() int {
	name := os.Getenv("BFSD_TIER")
	tier := slices.Index([]string{first: "", long: "long", hours: "hours"}, name)
	if tier < 0 {
		panic(fmt.Sprintf("BFSD_TIER is %q: set it to long or hours, or unset it", name))
	}
	return tier
}

// Long leaves a test or a subtest to make test-long.
func Long(t testing.TB) {
	t.Helper()
	if current() < long {
		t.Skip("runs with BFSD_TIER=long (make test-long)")
	}
}

// withSlow is the variable that adds the slow tests to the first tier.
const withSlow = "BFSD_SLOW"

// Slow is Long for a test of a few seconds at most. Unlike a long test, it also takes part when
// make test-long repeats the first tier, as with the race detector.
func Slow(t testing.TB) {
	t.Helper()
	if os.Getenv(withSlow) == "" {
		Long(t)
	}
}

// TakesHours is the message with which Hours skips.
const TakesHours = "runs with BFSD_TIER=hours (make test-hours)"

// Hours leaves a test or a subtest to make test-hours. No merge waits for it.
func Hours(t testing.TB) {
	t.Helper()
	if current() < hours {
		t.Skip(TakesHours)
	}
}

// Pick returns the size of a test, such as its number of seeds: small in make test, else large.
func Pick[T any](small, large T) T {
	if current() < long {
		return small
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

// Deadline is Stretch for the time after which a test counts as stuck. It selects no test, so shared packages may call it.
func Deadline(usual, full time.Duration) time.Duration { return Stretch(usual, full) }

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
