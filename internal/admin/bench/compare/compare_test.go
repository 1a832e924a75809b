package compare

import (
	"strings"
	"testing"
	"unicode/utf8"

	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
)

func column(name string, totals ...float64) Column {
	s := measure.NewStatistic(totals)
	return Column{Name: name, Total: s, Phases: map[workload.Phase]*measure.Statistic{workload.PhaseTransactions: s}}
}

func printed(t *testing.T, columns ...Column) string {
	t.Helper()
	var out strings.Builder
	if err := Print(&out, workload.Spec{Name: workload.Postmark}.Kind(), columns); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestTheTableHasWhatWasMeasured(t *testing.T) {
	c := column("new", 3, 2.5, 4)
	c.SyncsPerChange = 8
	const want = `
                                        new                        old
seconds                    median (min–max)           median (min–max)    ratio
Transactions            3.000 (2.500–4.000)       2.000 (0.0002–2.100)    ×1.50
total                   3.000 (2.500–4.000)       2.000 (0.0002–2.100)    ×1.50
syncs per change                        8.0                          -

new took 1.50 times as long as old.
`
	if got := "\n" + printed(t, c, column("old", 2, 0.0002, 2.1)); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}

func TestTheSentenceClaimsNoMoreThanTheRunsShow(t *testing.T) {
	for want, columns := range map[string][]Column{
		"ranges overlap":                  {column("a", 2, 4), column("b", 1, 3)},
		"a single run":                    {column("a", 9), column("b", 1, 3)},
		"a took 2.000 seconds.":           {column("a", 2)},
		"nothing to compare with":         {column("a", 2), column("b")},
		"a completed no run; b took 0.25": {column("a"), column("b", 1, 3), column("c", 7, 9)},
	} {
		if got := printed(t, columns...); !strings.Contains(strings.ReplaceAll(got, "\n", " "), want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestAnyNamesAndFiguresFitTheTerminal(t *testing.T) {
	var columns []Column
	for _, name := range []string{strings.Repeat("/long", 50), strings.Repeat("名", 70), "a\x1b[2J\n\xff", strings.Repeat("n", cellWidth)} {
		c := column(name, 999.9994, 1234567.8, 1e12)
		c.Rates = c.Phases
		columns = append(columns, c)
	}
	for line := range strings.SplitSeq(printed(t, append(columns, column("base", 1e-9))...), "\n") {
		width := utf8.RuneCountInString(line) + strings.Count(line, "名")
		if width > 80 || strings.Contains(line, "\x1b") || !utf8.ValidString(line) {
			t.Errorf("a line of %d columns: %q", width, line)
		}
	}
}
