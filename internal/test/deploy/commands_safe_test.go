package deploy_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

// noProcedures are the beginnings of blocks that are not pasted as a whole.
var noProcedures = []string{
	"make andrew", // the reader picks a line, and none changes a cluster
	"#!/bin/sh",   // a file
}

var (
	handiwork = regexp.MustCompile(`\bsed\b|\b(mv|rm)\b.*\bstore\b|\bstore\b.*\b(mv|rm)\b`)
	notCode   = regexp.MustCompile(`(?s)<<END\n.*?\nEND|'[^']*'|"[^"]*"|\{ [^}]*\}`)
	continued = regexp.MustCompile(`(&&|\||\\) *\n`)
	remoteSeq = regexp.MustCompile(`(?m)\bssh .*;`)
)

// stopsAtAnError accepts a chain of &&, whose last link may be a subshell with set -e. That would
// overlook a failure before an && of its own, and any failure if an && followed it.
func stopsAtAnError(block string) bool {
	block = shellComment.ReplaceAllString(block, "")
	if remoteSeq.MatchString(strings.ReplaceAll(block, "|| exit;", "")) {
		return false
	}
	block = continued.ReplaceAllString(notCode.ReplaceAllString(block, "TEXT"), "$1")
	chain, script, strict := strings.Cut(strings.TrimSpace(block), "(set -e\n")
	if strict && (strings.Contains(script, "&&") || !strings.HasSuffix(script, ")")) {
		return false
	}
	return !strings.ContainsAny(chain, ";\n")
}

func TestNoBlockOfTheManualEditsByHandOrGoesOnAfterAnError(t *testing.T) {
	for _, bad := range []string{"a\nb", "a; b", "ssh host 'a; b'", "(set -e\na && b\nc)", "(set -e\na)\nb"} {
		if stopsAtAnError(bad) {
			t.Errorf("this test accepts %q", bad)
		}
	}
	manual, err := filepath.Glob(repoDir + "docs/*.md")
	kit.Must(t, err)
	for _, page := range append(manual, repoDir+"README.md") {
		for _, m := range shellBlock.FindAllStringSubmatch(kit.Read(t, page), -1) {
			block := m[1]
			if handiwork.MatchString(block) {
				t.Errorf("%s does a command's job by hand:\n%s", page, block)
			}
			exempt := slices.ContainsFunc(noProcedures, func(start string) bool { return strings.HasPrefix(block, start) })
			if !exempt && !stopsAtAnError(block) {
				t.Errorf("%s goes on after an error; join the lines with &&, or put them into (set -e …):\n%s", page, block)
			}
		}
	}
}

// A pasted loop cannot check what it is about to do. bfsd deploy can.
func TestTheManualLeavesTheHostsToDeploy(t *testing.T) {
	paths, err := filepath.Glob(repoDir + "docs/*.md")
	kit.Must(t, err)
	paths = slices.DeleteFunc(paths, func(path string) bool { return filepath.Base(path) == "commands.md" }) // the help has no procedures
	var manual strings.Builder
	for _, page := range append(paths, repoDir+"README.md") {
		manual.WriteString(kit.Read(t, page))
	}
	for pattern, limit := range map[string]int{`\b(ssh|scp) `: 22, `\bfor \w+ in .*(\.example|\$)`: 3} {
		lines := regexp.MustCompile(".*"+pattern+".*").FindAllString(manual.String(), -1)
		if len(lines) == 0 || len(lines) > limit {
			t.Errorf("%d lines match %s, want 1 to %d:\n%s", len(lines), pattern, limit, strings.Join(lines, "\n"))
		}
	}
}
