package tier

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
)

func TestTheAdviceRepeatsAFailure(t *testing.T) {
	advice := regexp.MustCompile(`to repeat, in this package: (.*)`)
	failure := regexp.MustCompile(`failed with .*`)
	run := func(command string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
		cmd.Dir, cmd.Env = "testdata/failing", append(os.Environ(), "BFSD_COMMIT_SEED=")
		out, _ := cmd.CombinedOutput() // it is meant to fail
		return string(out)
	}
	for _, command := range []string{
		"BFSD_TIER=hours BFSD_BRIEF=1 BFSD_SIZE=9 BFSD_COMMIT_SEED=7 go test -tags byzantine",
		"go test -tags byzantine -run '^$' -bench .",
	} {
		first := run(command)
		found := advice.FindStringSubmatch(first)
		if found == nil {
			t.Fatalf("%s gives no advice:\n%s", command, first)
		}
		second := run(found[1])
		if failure.FindString(second) != failure.FindString(first) {
			t.Errorf("the first run:\n%s\nthe second:\n%s", first, second)
		}
	}
}
