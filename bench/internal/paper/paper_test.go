package paper

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
)

// The paper prints percentages beside its times. Computing the same percentages from our copy of
// the times shows that the copy is right.
func TestThePapersFiguresAreThePapers(t *testing.T) {
	check := func(what string, of, to, percent float64) {
		t.Helper()
		// The paper computed its percentages from more digits than it prints.
		if got := 100 * (of/to - 1); math.Abs(got-percent) > 1 {
			t.Errorf("%s: %.1f %%, the paper says %.0f %%", what, got, percent)
		}
	}
	for i, percent := range [][2]float64{{309, 98}, {207, 51}, {72, 27}} {
		row := table1[i]
		check(row.op+" read-write", row.readWrite, row.unreplicated, percent[0])
		check(row.op+" read-only", row.readOnly, row.unreplicated, percent[1])
	}
	for _, test := range []struct {
		of, to  andrewRow
		percent [6]float64
	}{
		{strict, bfsNR, [6]float64{57, 82, 18, 18, 20, 26}},
		{roLookup, bfsNR, [6]float64{34, 56, 6, 6, 19, 20}},
		{strict, nfsStd, [6]float64{-69, -2, 35, 32, -2, 3}},
		{roLookup, nfsStd, [6]float64{-73, -16, 20, 19, -2, -2}},
	} {
		for i, percent := range test.percent {
			check(fmt.Sprintf("%s against %s, column %d", test.of.name, test.to.name, i+1), test.of.seconds[i], test.to.seconds[i], percent)
		}
	}
	for _, row := range []andrewRow{strict, roLookup, bfsNR, nfsStd} {
		sum := 0.0
		for _, s := range row.seconds[:5] {
			sum += s
		}
		if math.Abs(sum-row.seconds[5]) > 0.015 {
			t.Errorf("%s: the phases sum up to %.2f, the total is %.2f", row.name, sum, row.seconds[5])
		}
	}
}

// ends shows the first and the last cell of each row.
func ends(t *result.Table) string {
	var rows []string
	for _, row := range t.Rows {
		rows = append(rows, row[0]+" "+row[len(row)-1])
	}
	return strings.Join(rows, "\n")
}

func TestEachOfThePapersRowsHasOursBelowIt(t *testing.T) {
	target := func(name, off string, replicas int, seconds float64) result.Target {
		return result.Target{
			Target: name, Off: off, Replicas: replicas, Fault: result.NoFault, Durability: "os", Total: &measure.Statistic{Median: seconds},
		}
	}
	s := &result.Files{Workload: workload.Andrew, Baseline: "knfsd-ext4", Targets: []result.Target{
		target("cached", "", 4, 2), target("uncached", "following", 4, 3), target("ordered", "read_only", 4, 4),
		target("gluster", "", 0, 9), target("knfsd", "", 0, 9), target("knfsd-ext4", "", 0, 2), target("plain", "", 0, 1),
	}}
	tables := Andrew(s)
	if len(tables) != 2 {
		t.Fatalf("%d tables", len(tables))
	}
	const rows = `OSDI '99: BFS strict ×%.2f
ours: ordered (4 replicas, os) ×%.2f
OSDI '99: BFS r/o lookup ×%.2f
ours: uncached (4 replicas, os) ×%.2f
ours: cached (4 replicas, os) ×%.2f`
	for i, want := range []string{fmt.Sprintf(rows, 1.26, 4.0, 1.20, 3.0, 2.0), fmt.Sprintf(rows, 1.03, 2.0, 0.98, 1.5, 1.0)} {
		if got := ends(tables[i]); got != want {
			t.Errorf("%s\n%s\nwant\n%s", tables[i].Caption, got, want)
		}
	}
	s.Targets = s.Targets[:4]
	if tables := Andrew(s); tables != nil {
		t.Errorf("Gluster stands for one of the paper's servers: %s", tables[0].Caption)
	}
}

func TestTable1TakesOnlyOneClientAndFourReplicas(t *testing.T) {
	ours := []NullLatency{
		{Op: "0/4k", Replicas: 7, Clients: 1, Seconds: &measure.Statistic{Median: 9}},
		{Op: "0/4k", Replicas: 4, Clients: 5, Seconds: &measure.Statistic{Median: 9}},
		{Op: "0/4k", Replicas: 0, Clients: 1, Seconds: &measure.Statistic{Median: 0.001}},
		{Op: "0/4k", Replicas: 4, Clients: 1, Seconds: &measure.Statistic{Median: 0.003, Ratio: new(3.0)}},
	}
	if table := Null(ours[:3]); table != nil {
		t.Errorf("got %v", table.Rows)
	}
	const want = "[[OSDI '99: 0/4k 8.01 ×1.72 5.94 ×1.27 4.66] [ours: 0/4k 3.000 ×3.00 - 1.000]]"
	if got := fmt.Sprint(Null(ours).Rows); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
