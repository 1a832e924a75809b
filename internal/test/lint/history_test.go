package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/prereq"
)

func TestOnlyTheChangelogHasHistory(t *testing.T) {
	const root = "../../.."
	prereq.History(t, "HEAD")
	out, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard",
		"*.md", ":!CHANGELOG.md").Output()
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
		for _, v := range checkHistory(page, string(text)) {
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
