package deploy_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

// Every guard in TESTING.md names at least one test, and every named test exists. .ci/mutate removes each guard, to show that a test
// fails without it.
func TestEveryGuardHasATest(t *testing.T) {
	_, guards, found := strings.Cut(kit.Read(t, repoDir+"TESTING.md"), "\n## Guards")
	if !found {
		t.Fatal("TESTING.md has no chapter of guards")
	}
	guards, _, _ = strings.Cut(guards, "\n## ")
	named := regexp.MustCompile("`([a-z0-9/]+)\\.(Test\\w+)`")
	removed := kit.Read(t, repoDir+".ci/mutations.tsv")
	rows, tests := 0, map[string]string{} // by package: the text of its tests
	for line := range strings.Lines(guards) {
		cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), "|")
		if len(cells) != 2 || strings.HasPrefix(cells[0], "---") || strings.TrimSpace(cells[0]) == "guard" {
			continue
		}
		rows++
		holding := named.FindAllStringSubmatch(cells[1], -1)
		if len(holding) == 0 || strings.Count(cells[1], "`") != 2*len(holding) {
			t.Errorf("no test, or something that is none, holds this guard: %s", line)
		}
		if !slices.ContainsFunc(holding, func(test []string) bool { return strings.Contains(removed, "\nguard:"+test[2]+"\t") }) {
			t.Errorf(".ci/mutations.tsv does not remove this guard: %s", cells[0])
		}
		for _, test := range holding {
			if _, ok := tests[test[1]]; !ok {
				tests[test[1]] = textOfTests(t, filepath.Join(repoDir, test[1]))
			}
			if !strings.Contains(tests[test[1]], "\nfunc "+test[2]+"(t *testing.T)") {
				t.Errorf("%s has no test %s, which is to hold this guard: %s", test[1], test[2], cells[0])
			}
		}
	}
	if rows < 20 {
		t.Errorf("TESTING.md lists %d guards", rows)
	}
}

func TestTheTestsOfMemoryAndTemporarySpaceExist(t *testing.T) {
	_, table, _ := strings.Cut(kit.Read(t, repoDir+"TESTING.md"), "\n## Memory and temporary space")
	table, _, _ = strings.Cut(table, "\n## ")
	named := regexp.MustCompile("`([a-z0-9/]+)\\.(Test\\w+)`").FindAllStringSubmatch(table, -1)
	if len(named) == 0 {
		t.Fatal("TESTING.md names none")
	}
	for _, test := range named {
		if !strings.Contains(textOfTests(t, filepath.Join(repoDir, test[1])), "\nfunc "+test[2]+"(") {
			t.Errorf("%s has no test %s", test[1], test[2])
		}
	}
}

func textOfTests(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	kit.Must(t, err)
	var all strings.Builder
	for _, file := range files {
		all.WriteString(kit.Read(t, file))
	}
	return all.String()
}
