package releases

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/transport"
)

func TestTheChangelogHasTheReleasesOfTheTable(t *testing.T) {
	changelog := kit.Read(t, "../../../CHANGELOG.md")
	headings := regexp.MustCompile(`(?m)^## (\S+) \(commit (\w+)`).FindAllStringSubmatch(changelog, -1)
	var commits []string
	for _, heading := range slices.Backward(headings) {
		number, commit := heading[1], heading[2]
		if commit != Commit(number) {
			t.Errorf("the changelog gives release %s the commit %s, want %s", number, commit, Commit(number))
		}
		commits = append(commits, commit)
	}
	if !slices.Equal(commits, Commits()) {
		t.Errorf("the changelog has the commits %v, want %v", commits, Commits())
	}
	if want := "## " + transport.Release + " (unreleased)"; !strings.Contains(changelog, want) {
		t.Errorf("the changelog lacks the heading %q", want)
	}
}
