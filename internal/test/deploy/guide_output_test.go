package deploy_test

import (
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

// needsExcuse matches the output that the guide would have to tell its reader to ignore.
var needsExcuse = map[string]*regexp.Regexp{
	"a command that starts a member by hand": regexp.MustCompile(`bfsd replica --config.*|bfsd gateway --config.*--nfs.*`),
	"a note about cluster.toml":              regexp.MustCompile(`cluster\.toml does not count.*`),
	"a failed check of doctor":               regexp.MustCompile(`(?m)^wrong .*`),
	"a complaint about the dead machine":     regexp.MustCompile(`no connection to .*|replica 2 does not answer.*`),
	"a replica that only has a new key":      regexp.MustCompile(`(loses|gains) \[\[replica\]\]  id = [013] .*`),
}

func checkNoExcuses(t *testing.T, output string) {
	t.Helper()
	for what, pattern := range needsExcuse {
		if found := pattern.FindString(output); found != "" {
			t.Errorf("the guide's commands print %s: %s", what, found)
		}
	}
}

// replaceMachine types the steps that replace the dead replica 2, and looks at the next plan.
func (l *lab) replaceMachine(tree string, steps []string) {
	l.t.Helper()
	for _, step := range steps {
		checkNoExcuses(l.t, l.operate(tree, step))
	}
	plan := l.operate(tree, "bfsd deploy --dry-run")
	checkNoExcuses(l.t, plan)
	if !strings.Contains(plan, "a new key for replicas 0, 1 and 3") {
		l.t.Errorf("the plan does not name the new keys:\n%s", plan)
	}
}

// If output needs an excuse, change the program.
func TestGuideExcusesNoOutput(t *testing.T) {
	excuse := regexp.MustCompile(`(?i).*\b(ignore|is expected)\b.*`)
	for _, line := range excuse.FindAllString(kit.Read(t, repoDir+"docs/guide.md"), -1) {
		t.Errorf("the guide excuses the program: %s", line)
	}
}
