package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/tier"
)

var (
	commandInUsage = regexp.MustCompile(`^( [a-z][a-z-]*)*`)
	flagsInHelp    = regexp.MustCompile(`(?m)^ {2,6}(?:(-\w), )?(--[\w\[\]-]+)`)
)

// flagsOf returns the long and short flags that a help text lists.
func flagsOf(help string) (flags []string) {
	for _, match := range flagsInHelp.FindAllStringSubmatch(help, -1) {
		flags = append(flags, strings.Fields(match[1]+" "+match[2])...)
	}
	return flags
}

// Users' scripts name the commands and flags of a release, and read the fields of its status.
func TestTheFlagsAndStatusFieldsOfEachReleaseRemain(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	for _, commit := range releases.Commits() {
		t.Run(commit, func(t *testing.T) {
			if slices.Contains(coveredByLast(), commit) {
				tier.Hours(t)
			}
			r := storedBy(t, commit)
			r.decode(t, "status.json", new(harness.Status))
			pages := strings.Split(r.file(t, "cli-help.txt"), "Usage: bfsd")[1:]
			if len(pages) == 0 {
				t.Fatal("cli-help.txt has no command")
			}
			for _, page := range pages {
				command := commandInUsage.FindString(page)
				if command == " gateway" {
					command += " run" // the default of what is now a group
				}
				now := flagsOf(harness.Local(t).Run(strings.Fields(command + " --help")...))
				if len(now) == 0 {
					t.Errorf("the help of bfsd%s lists no flags", command)
				}
				for _, flag := range flagsOf(page) {
					if !slices.Contains(now, flag) {
						t.Errorf("bfsd%s has lost %s", command, flag)
					}
				}
			}
		})
	}
}
