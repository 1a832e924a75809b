package deploy_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

var (
	alertName      = regexp.MustCompile(`(?m)^ +- alert: (\w+)$`)
	alertSeverity  = regexp.MustCompile(`severity: (?:'.*else }})?(\w+)`) // of a template, the default
	operationsItem = regexp.MustCompile(`(?m)^### (\w+)\n\n\*(\w+)\.\* (.+)`)
)

// docs/monitoring.md has a section for each alert, with its severity and what to do, and no other sections of that kind.
func TestEveryAlertHasASection(t *testing.T) {
	rules := kit.Read(t, deployDir+"prometheus/alerts.yml")
	var want, have []string
	for _, at := range alertName.FindAllStringSubmatchIndex(rules, -1) {
		want = append(want, rules[at[2]:at[3]]+" "+alertSeverity.FindStringSubmatch(rules[at[1]:])[1])
	}
	for _, m := range operationsItem.FindAllStringSubmatch(kit.Read(t, repoDir+"docs/monitoring.md"), -1) {
		have = append(have, m[1]+" "+m[2])
	}
	if len(want) == 0 {
		t.Fatal("alerts.yml has no alerts")
	}
	slices.Sort(want)
	slices.Sort(have)
	if !slices.Equal(want, have) {
		t.Errorf("the alerts are\n %s\nbut docs/monitoring.md has\n %s", strings.Join(want, "\n "), strings.Join(have, "\n "))
	}
}
