package result

import (
	"strings"
	"testing"

	"bfsd/internal/admin/bench/measure"
	"bfsd/replica/defence"
)

func TestEachDefenceHasARowAndEachRowItsMeaning(t *testing.T) {
	target := &Target{Defences: map[defence.Kind]*measure.Statistic{}, SyncsPerChange: 4}
	for _, limit := range defence.Limits {
		target.Defences[limit.Kind] = &measure.Statistic{}
	}
	table := new(Files).Counts([]string{"", "bfs"}, []*Target{target})
	if want := len(defence.Limits) + 1; len(table.Rows) != want || len(table.Notes) != want {
		t.Fatalf("want %d rows and notes: %+v", want, table)
	}
	for i, row := range table.Rows {
		if !strings.HasPrefix(table.Notes[i], row[0]+": ") {
			t.Errorf("the row %q has the note %q", row[0], table.Notes[i])
		}
	}
}
