package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// The tests of testdata/tries misbehave on their first run only, unless their names say otherwise.
func TestOnlyLackOfTimeGetsASecondTry(t *testing.T) {
	tier.Long(t)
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
			dir := t.TempDir()
			events := filepath.Join(dir, "events")
			cmd := exec.Command(".ci/go-test", events, "./internal/test/suite/testdata/tries", "-run", "^"+name+"$")
			cmd.Dir = "../../.."
			cmd.Env = append(os.Environ(), "RUNS="+filepath.Join(dir, "runs"))
			out, err := cmd.CombinedOutput()
			runs := len(kit.Read(t, filepath.Join(dir, "runs")))
			if (err == nil) != want.passes || runs != want.runs {
				t.Fatalf("ran %d times and ended with %v, want %+v:\n%s", runs, err, want, out)
			}
			if !want.passes {
				return
			}
			var report strings.Builder
			kit.Must(t, run([]string{"report", events + ".again.json", events + ".json"}, &report))
			line := report.String()
			if !strings.Contains(line, "tries."+name) || !strings.HasSuffix(line, "ran out of time: no answer\n") {
				t.Errorf("the report does not end with the test and its reason: %s", line)
			}
		})
	}
}
