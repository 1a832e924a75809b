package releases

import (
	"fmt"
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

// Sorted as text, 0.10 would come between 0.1 and 0.2.
func TestReleasesAreInTheOrderOfTheirNumbers(t *testing.T) {
	all := append(Numbers(), transport.Release)
	var previous []int
	for _, number := range all {
		parts := make([]int, 2)
		_, err := fmt.Sscanf(number, "%d.%d", &parts[0], &parts[1])
		kit.Must(t, err)
		if slices.Compare(previous, parts) >= 0 {
			t.Errorf("release %s is out of order in %v", number, all)
		}
		previous = parts
	}
	changelog := kit.Read(t, "../../../CHANGELOG.md")
	var listed []string
	for _, heading := range slices.Backward(regexp.MustCompile(`(?m)^## (\S+)`).FindAllStringSubmatch(changelog, -1)) {
		listed = append(listed, heading[1])
	}
	if !slices.Equal(listed, all) {
		t.Errorf("from its end, the changelog has the releases %v, want %v", listed, all)
	}
}
