package lint

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

const month = `(?:January|February|March|April|May|June|July|August|September|October|November|December)`

var (
	// hexWord matches a word that may be a commit's hash, and the word "commit" before it.
	hexWord = regexp.MustCompile("([Cc]ommits? `?)?\\b([0-9a-f]{7,40})\\b")
	// date matches 2026-12-21, 21 December 2026 and December 21, 2026.
	date = regexp.MustCompile(`\b(?:\d{4}-\d\d-\d\d|\d\d? ` + month + ` \d{4}|` + month + ` \d\d?, \d{4})`)
	// release matches "release 0.9", "releases up to 0.3" and "a gateway of 0.10 or later".
	release = regexp.MustCompile(`(?i)\b(?:releases? (?:before |up to |from |since )?(\d+\.\d+)|(?:of|from|before|since) 0\.\d+ (?:on|or earlier|or later)\b)`)
	// level matches "feature level 9", also as a link, "below level 8" and "from rules 5 on".
	level = regexp.MustCompile(`(?i)\b(?:feature level(?:\]\([^)]*\))?|(?:from|below|before|since) (?:level|rules)) \d+`)
)

// checkHistory reports the commit hashes in a page, and each date that differs from its first one.
// Code and links count, too. A word of digits alone or of letters alone is a hash only after the
// word "commit".
func checkHistory(file, text string) []string {
	var violations []string
	var first string
	for i, line := range strings.Split(text, "\n") {
		for _, m := range hexWord.FindAllStringSubmatch(line, -1) {
			mixed := strings.ContainsAny(m[2], "abcdef") && strings.ContainsAny(m[2], "0123456789")
			if m[1] != "" || mixed && m[2] != "ed25519" {
				violations = append(violations, fmt.Sprintf("%s:%d: commit %s: only the changelog names commits", file, i+1, m[2]))
			}
		}
		for _, day := range date.FindAllString(line, -1) {
			first = cmp.Or(first, day)
			if day != first {
				violations = append(violations, fmt.Sprintf("%s:%d: %s beside %s: a page has one date at most", file, i+1, day, first))
			}
		}
	}
	return violations
}

// checkOneRelease reports where a page names another release than the current one, or a feature
// level by its number.
func checkOneRelease(file, text, current string) []string {
	var violations []string
	for i, line := range strings.Split(text, "\n") {
		found := level.FindAllString(line, -1)
		for _, m := range release.FindAllStringSubmatch(line, -1) {
			if m[1] != current {
				found = append(found, m[0])
			}
		}
		for _, words := range found {
			violations = append(violations, fmt.Sprintf("%s:%d: %q: the manual describes one release, so move this to docs/upgrading.md", file, i+1, words))
		}
	}
	return violations
}
