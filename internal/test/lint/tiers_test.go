package lint

import (
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// These two rules keep a test from running in no tier at all.

// ownSkips are the files that skip by themselves: packages tier and prereq, and tests that some part
// runs with another build, or that need another system or processor.
var ownSkips = []string{
	"internal/test/prereq/prereq.go",
	"internal/test/tier/outoftime.go",
	"internal/test/tier/tier.go",
	"internal/admin/rollout/model_scripts_test.go",
	"internal/server/allocations_test.go",
	"internal/server/fsservice/allocations_test.go",
	"replica/wire/pagehash/lanes_amd64_test.go",
}

// goFilesWith returns the Go files of the tree that have a matching line.
func goFilesWith(t *testing.T, pattern string) []string {
	t.Helper()
	prereq.History(t, "HEAD")
	names, err := exec.CommandContext(t.Context(), "git", "grep", "-lE", pattern, "--", "*.go", ":!*/testdata/*").Output()
	kit.Must(t, err)
	return strings.Fields(string(names))
}

func TestTestsSkipOnlyByTierOrPrerequisite(t *testing.T) {
	t.Chdir("../../..")
	for _, name := range goFilesWith(t, `\b(t|tb|f|T)\.Skip(f|Now)?\(`) {
		if !slices.Contains(ownSkips, name) {
			t.Errorf("%s skips a test, which then may run in no tier: use package tier or prereq", name)
		}
	}
}

func TestThePartFaultyHasEveryTestBehindABuildTag(t *testing.T) {
	t.Chdir("../../..")
	row := regexp.MustCompile(`(?m)^%/faulty: .*\) (.*) -tags byzantine -run '(.*)'$`).FindStringSubmatch(kit.Read(t, "internal/test/tiers.mk"))
	if row == nil {
		t.Fatal("internal/test/tiers.mk has no row for the part faulty")
	}
	packages, selected := strings.Fields(row[1]), regexp.MustCompile(row[2])
	tests := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	for _, name := range goFilesWith(t, `^//go:build (byzantine|bfsd_)`) {
		for _, test := range tests.FindAllStringSubmatch(kit.Read(t, name), -1) {
			if !slices.Contains(packages, "./"+path.Dir(name)) || !selected.MatchString(test[1]) {
				t.Errorf("no tier runs %s of %s: add it to the part faulty in internal/test/tiers.mk", test[1], name)
			}
		}
	}
}
