package main

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// The tests of testdata/tries misbehave on their first run only, unless their names say otherwise.
func TestOnlyLackOfTimeGetsASecondTry(t *testing.T) {
	tier.Check(t)
	for name, want := range map[string]struct {
		passes bool
		runs   int
	}{
		"TestLate":                 {true, 2},
		"TestLateSubtest":          {true, 2},
		"TestAlwaysLate":           {false, 2},
		"TestWrong":                {false, 1},
		"TestWrongAndThenLate":     {false, 1},
		"TestLateAndWrongAtTheEnd": {false, 1},
		"TestLateBesideAWrongOne":  {false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "runs")
			t.Setenv("RUNS", file)
			var out strings.Builder
			err := run([]string{"-count=1", "./testdata/tries", "-run", "^" + name + "$", "-args", "-test.short"}, &out)
			runs := len(kit.Read(t, file))
			if (err == nil) != want.passes || runs != want.runs {
				t.Fatalf("ran %d times and ended with %v, want %+v:\n%s", runs, err, want, &out)
			}
			named := strings.Contains(out.String(), "tries."+name) && strings.HasSuffix(out.String(), "ran out of time: no answer\n")
			if want.passes && !named {
				t.Errorf("the output does not end with the test and its reason:\n%s", &out)
			}
		})
	}
}
