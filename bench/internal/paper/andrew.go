// Package paper has tables 1 to 3 of Castro and Liskov, "Practical Byzantine Fault Tolerance",
// OSDI '99, §7, and sets our results beside them. It measures nothing.
package paper

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/bench/internal/result"
	"bfsd/bench/internal/switches"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
)

// hardware is that of §7.1.
const hardware = "The paper had a 133 MHz Alpha for each replica and for the client, on a switched 10 Mbit/s Ethernet."

// andrewRow is a column of the paper's tables 2 and 3.
type andrewRow struct {
	name    string
	seconds [6]float64 // phases 1 to 5, and the total
}

var (
	strict   = andrewRow{"BFS strict", [6]float64{0.55, 9.24, 7.24, 8.77, 38.68, 64.48}}
	roLookup = andrewRow{"BFS r/o lookup", [6]float64{0.47, 7.91, 6.45, 7.87, 38.38, 61.07}}
	bfsNR    = andrewRow{"BFS-nr", [6]float64{0.35, 5.08, 6.11, 7.41, 32.12, 51.07}}
	nfsStd   = andrewRow{"NFS-std", [6]float64{1.75, 9.46, 5.36, 6.60, 39.35, 62.52}}
)

// variants pairs the paper's two versions of BFS with the closest of ours. bfsd has no switch for
// single NFS procedures, so ours lie on either side of the paper's.
var variants = []struct {
	theirs andrewRow
	ours   switches.Off
	about  string
}{
	{strict, switches.ReadOnly, "BFS strict orders every call but GETATTR, because reads set the access time. " +
		"Closest is bfs without read_only: it has no gateway cache, and orders GETATTR too, but sets no access time."},
	{roLookup, switches.Following, "BFS r/o lookup does not order LOOKUP either. " +
		"Closest is bfs without following: it has no gateway cache, and orders no call that only reads, not even READ or READDIR."},
}

// andrewTables are the paper's two, which differ in their baseline.
var andrewTables = []struct {
	number int
	theirs andrewRow
	about  string
	ours   []string // beginnings of the names of targets that can stand for theirs
}{
	{2, bfsNR, "the same file system without replication", []string{"plain", "go-nfs"}},
	{3, nfsStd, "an ordinary NFS server", []string{"knfsd", "ganesha", "path:"}},
}

var andrewPhases = workload.Spec{Name: workload.Andrew}.Kind().Names()

// Andrew returns those of tables 2 and 3 for which s has bfs and a baseline. The last one has the
// notes for both.
func Andrew(s *result.Files) (tables []*result.Table) {
	if s.Workload != workload.Andrew {
		return nil
	}
	alone := result.Where(s.Targets, func(t result.Target) bool {
		return t.Fault == result.NoFault && t.Machines <= 1 && t.Total != nil
	})
	replicated := result.Where(alone, func(t result.Target) bool { return t.Replicas > 0 })
	for _, spec := range andrewTables {
		base := chooseBaseline(alone, spec.ours, s.Baseline)
		if base == nil || len(replicated) == 0 {
			continue
		}
		tables = append(tables, &result.Table{
			Caption: fmt.Sprintf("The paper's table %d beside ours: time relative to %s (%s and %s).",
				spec.number, spec.about, spec.theirs.name, base.Target),
			Head: slices.Concat([]string{""}, andrewPhases, []string{result.Total}),
			Rows: andrewRows(spec.theirs, replicated, base),
		})
	}
	if len(tables) > 0 {
		tables[len(tables)-1].Notes = andrewNotes(replicated)
	}
	return tables
}

// chooseBaseline returns a target whose name has one of the prefixes, or nil. It prefers the
// summary's own baseline.
func chooseBaseline(targets []result.Target, prefixes []string, preferred string) *result.Target {
	fitting := result.Where(targets, func(t result.Target) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(t.Target, prefix) })
	})
	if t := result.First(fitting, func(t result.Target) bool { return t.Target == preferred }); t != nil {
		return t
	}
	return result.First(fitting, func(result.Target) bool { return true })
}

// andrewRows has each of the paper's variants, followed by its closest of ours, and then our others.
func andrewRows(theirBase andrewRow, replicated []result.Target, ourBase *result.Target) (rows [][]string) {
	left := slices.Clone(replicated)
	for _, v := range variants {
		row := []string{"OSDI '99: " + v.theirs.name}
		for i, seconds := range v.theirs.seconds {
			row = append(row, result.Ratio(seconds/theirBase.seconds[i]))
		}
		rows = append(rows, row)
		isClosest := func(t result.Target) bool { return t.Off == string(v.ours) }
		rows = append(rows, ourRows(result.Where(left, isClosest), ourBase)...)
		left = slices.DeleteFunc(left, isClosest)
	}
	return append(rows, ourRows(left, ourBase)...)
}

func ourRows(targets []result.Target, base *result.Target) (rows [][]string) {
	for _, t := range targets {
		row := []string{"ours: " + t.Name()}
		for _, p := range andrewPhases {
			row = append(row, relative(t.Phases[p], base.Phases[p]))
		}
		rows = append(rows, append(row, relative(t.Total, base.Total)))
	}
	return rows
}

// relative formats the ratio of two medians.
func relative(s, base *measure.Statistic) string {
	if s == nil || base == nil || base.Median == 0 {
		return "-"
	}
	return result.Ratio(s.Median / base.Median)
}

func andrewNotes(replicated []result.Target) (notes []string) {
	for _, v := range variants {
		if slices.ContainsFunc(replicated, func(t result.Target) bool { return t.Off == string(v.ours) }) {
			notes = append(notes, v.about)
		}
	}
	if len(notes) < len(variants) {
		notes = append(notes, "By default a gateway answers most reads from its cache, which the paper's relay lacked. "+
			"With --switches read_only,following, bench/andrew measures the closest match for each of the paper's rows.")
	}
	return append(notes, hardware+" It used NFS version 2, digest replies and tentative execution, "+
		"and its replicas did not wait for their disks. Here one machine runs all processes.")
}
