package tries

import (
	"os"
	"testing"

	"bfsd/internal/test/tier"
)

// first counts this run as a byte in the file $RUNS, and reports whether it is the first.
func first(t *testing.T) bool {
	before, _ := os.ReadFile(os.Getenv("RUNS"))
	if err := os.WriteFile(os.Getenv("RUNS"), append(before, '.'), 0o600); err != nil {
		t.Fatal(err)
	}
	return len(before) == 0
}

func late(t *testing.T) { tier.OutOfTime(t, "no answer") }

func wrong(t *testing.T) { t.Error("a wrong result") }

func TestLate(t *testing.T) {
	if first(t) {
		late(t)
	}
}

func TestLateSubtest(t *testing.T) {
	if first(t) {
		t.Run("late", late)
	}
}

func TestAlwaysLate(t *testing.T) {
	first(t)
	late(t)
}

func TestWrong(t *testing.T) {
	if first(t) {
		wrong(t)
	}
}

func TestWrongAndThenLate(t *testing.T) {
	if first(t) {
		wrong(t)
		late(t)
	}
}

func TestLateAndWrongAtTheEnd(t *testing.T) {
	if first(t) {
		defer wrong(t)
		late(t)
	}
}

func TestLateBesideAWrongOne(t *testing.T) {
	if first(t) {
		t.Run("late", late)
		t.Run("wrong", wrong)
	}
}
