package tier

import (
	"fmt"
	"os"
	"testing"
)

// FirstTry is the variable by which internal/test/suite promises a second try.
const FirstTry = "BFSD_FIRST_TRY"

// RanOutOfTime begins the message of OutOfTime.
const RanOutOfTime = "ran out of time: "

// OutOfTime ends a test whose guest kernel has frozen, as user-mode Linux can on a busy machine.
// Package harness decides that. A process of ours that misses a deadline fails the test.
//
// On a first try it skips the test, and internal/test/suite runs the test again, alone. Otherwise
// it fails the test. So no failure is ever repeated: a test that has failed before this call, or
// fails in its cleanup, stays failed. Like Fatalf, it belongs in the test's own goroutine.
func OutOfTime(t testing.TB, format string, args ...any) {
	t.Helper()
	message := RanOutOfTime + fmt.Sprintf(format, args...)
	if os.Getenv(FirstTry) != "" {
		t.Skip(message)
	}
	t.Fatal(message)
}
