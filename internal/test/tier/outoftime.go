package tier

import (
	"fmt"
	"os"
	"testing"
)

// FirstTry is the variable by which make test-long promises a second try.
const FirstTry = "BFSD_FIRST_TRY"

// RanOutOfTime begins the message of OutOfTime.
const RanOutOfTime = "ran out of time: "

// OutOfTime ends a test whose real processes have not answered by its deadline, which a busy
// machine can cause. A wrong answer never comes here, and neither does simulated time.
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
