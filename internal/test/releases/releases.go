// Package releases gives tests the commits of the releases, which releases.tsv lists. It does not
// ask git, so it also works in a shallow clone.
package releases

import (
	_ "embed"
	"slices"
	"strings"
)

//go:embed releases.tsv
var table string

// columns returns two lists of equal length, oldest release first.
func columns() (numbers, commits []string) {
	for line := range strings.Lines(table) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		number, commit, _ := strings.Cut(strings.TrimSpace(line), "\t")
		numbers = append(numbers, number)
		commits = append(commits, commit)
	}
	return numbers, commits
}

// Numbers returns the numbers of all releases, oldest first.
func Numbers() []string {
	numbers, _ := columns()
	return numbers
}

// Commits returns the commits of all releases, oldest first.
func Commits() []string {
	_, commits := columns()
	return commits
}

// Last returns the commit of the newest release.
func Last() string {
	commits := Commits()
	return commits[len(commits)-1]
}

// Commit returns the commit of a release such as "0.3". It panics if there is no such release.
func Commit(number string) string {
	numbers, commits := columns()
	i := slices.Index(numbers, number)
	if i < 0 {
		panic("releases.tsv has no release " + number)
	}
	return commits[i]
}
