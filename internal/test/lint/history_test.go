package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/prereq"
)

func TestOnlyTheChangelogHasHistory(t *testing.T) {
	checkPages(t, checkHistory, ":!CHANGELOG.md")
}

func TestTheManualDescribesOneRelease(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	newest := regexp.MustCompile(`(?m)^## (\d+\.\d+)`).FindSubmatch(changelog)
	if newest == nil {
		t.Fatal("the changelog names no release")
	}
	check := func(file, text string) []string { return checkOneRelease(file, text, string(newest[1])) }
	// TESTING.md and the pages in testdata describe the stored data of each release.
	checkPages(t, check, ":!CHANGELOG.md", ":!docs/upgrading.md", ":!docs/known-faults.md", ":!TESTING.md", ":!*/testdata/*")
}

// checkPages applies a rule to all pages but those that the pathspecs exclude.
func checkPages(t *testing.T, check func(file, text string) []string, excluded ...string) {
	t.Helper()
	const root = "../../.."
	prereq.History(t, "HEAD")
	args := append([]string{"-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "*.md"}, excluded...)
	out, err := exec.CommandContext(t.Context(), "git", args...).Output()
	if err != nil {
		t.Fatal(err)
	}
	pages := strings.Split(strings.TrimRight(string(out), "\x00"), "\x00")
	if len(pages) < 20 {
		t.Fatalf("git lists %d pages", len(pages))
	}
	for _, page := range pages {
		text, err := os.ReadFile(filepath.Join(root, page))
		if os.IsNotExist(err) {
			continue // deleted, and not committed yet
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range check(page, string(text)) {
			t.Error(v)
		}
	}
}

func TestTheHistoryRuleSeesHashesAndDates(t *testing.T) {
	for text, want := range map[string]int{
		"git worktree add ../before 22e4d6d":                 1,
		"Measured with commit `1234567`.":                    1,
		strings.Repeat("a1", 20):                             1,
		"2026-12-20, and\n[a plot](2026-12-21-phases.svg)":   1,
		"2026-12-20, 21 December 2026 and December 22, 2026": 2,
		"ls .snapshot # 2026-12-21-1200 2026-12-21-1300":     0,
		"User 4294967295 defaced an ed25519 key in 1970.":    0,
	} {
		if v := checkHistory("x.md", text); len(v) != want {
			t.Errorf("%q: got %q, want %d violations", text, v, want)
		}
	}
}

func TestTheReleaseRuleSeesEarlierReleasesAndLevels(t *testing.T) {
	for text, want := range map[string]int{
		"Release 0.2 sends none, nor do releases up to 0.3.":            2,
		"This needs feature level 9 and a front end of 0.10 or later.":  2,
		"Below [feature level](upgrading.md#levels) 11, they wait.":     1,
		"From rules 5 on it does, but not below level 8.":               2,
		"Release 0.12 is in development, and the feature level rises.":  0,
		"It needs `ktls-utils` 0.10 or later, and waits from 0.5 s on.": 0,
	} {
		if v := checkOneRelease("x.md", text, "0.12"); len(v) != want {
			t.Errorf("%q: got %q, want %d violations", text, v, want)
		}
	}
}
