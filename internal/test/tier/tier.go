// Package tier divides the tests between make test and make test-long.
//
// A test runs in its long form if -run selects it: go test -run . ./PACKAGE runs everything. make test-long selects each test
// whose function calls this package, so a test function must call it itself, not through a helper. internal/test/suite checks that.
package tier

import (
	"flag"
	"testing"
)

// Later is the message of a test that is left to make test-long.
const Later = "runs in make test-long, or if -run selects it"

// Long leaves a test or a subtest to make test-long.
func Long(t testing.TB) {
	t.Helper()
	if !selected() {
		t.Skip(Later)
	}
}

// Pick returns the size of a test that runs in both tiers, such as its number of seeds.
func Pick[T any](small, large T) T {
	if selected() {
		return large
	}
	return small
}

func selected() bool { return flag.Lookup("test.run").Value.String() != "" }
