package main

import "bfsd/internal/admin/bench/measure"

// Results from the paper, for comparison: it used 133 MHz Alphas on a switched 10 Mbit/s network, one for each replica,
// and the Digital Unix kernel's NFS V2 client. Times are in seconds. Source: Castro and Liskov, "Practical Byzantine
// Fault Tolerance", OSDI '99, §7.3: tables 2 (BFS and BFS-nr) and 3 (NFS-std). BFS-nr is BFS without replication, like
// our target plain; NFS-std is Digital Unix's own NFS server.
var paperAndrew = []struct {
	name    string
	seconds [6]float64 // phases 1 to 5, and the total
}{
	{"BFS strict", [6]float64{0.55, 9.24, 7.24, 8.77, 38.68, 64.48}},
	{"BFS r/o lookup", [6]float64{0.47, 7.91, 6.45, 7.87, 38.38, 61.07}},
	{"BFS-nr", [6]float64{0.35, 5.08, 6.11, 7.41, 32.12, 51.07}},
	{"NFS-std", [6]float64{1.75, 9.46, 5.36, 6.60, 39.35, 62.52}},
}

// paperBaseline names and describes the paper's server that corresponds to our baseline.
func paperBaseline(ours *andrewTarget) (name, about string) {
	if server, _ := serverOf(ours); server == "plain" || server == "go-nfs" {
		return "BFS-nr", "the same file system without replication"
	}
	return "NFS-std", "an ordinary NFS server"
}

// andrewPhases are the Andrew benchmark's, in the paper's order.
var andrewPhases = []string{"MakeDir", "Copy", "ScanDir", "ReadAll", "Make"}

// paperTable compares the paper's ratios with ours.
func paperTable(s *andrewSummary, ours *andrewTarget) *table {
	theirs, about := paperBaseline(ours)
	t := &table{
		Caption: "The paper's figures beside ours: ratios to " + about + " (" + theirs + " and " + ours.Target + "). " +
			"The paper's are from OSDI '99 §7.3, tables 2 and 3 (one " +
			"machine for each replica, 133 MHz Alphas, 10 Mbit/s); ours are of one machine that does the work of all processes and of the client.",
		Head: append(append([]string{""}, andrewPhases...), "total"),
	}
	var base [6]float64
	for _, p := range paperAndrew {
		if p.name == theirs {
			base = p.seconds
		}
	}
	for _, p := range paperAndrew {
		row := []string{"OSDI '99: " + p.name}
		for i, v := range p.seconds {
			row = append(row, ratio(v/base[i]))
		}
		t.Rows = append(t.Rows, row)
	}
	for _, target := range s.normal() {
		row := []string{"ours: " + nameOf(target)}
		for _, p := range andrewPhases {
			row = append(row, ratioOf(target.Phases[p]))
		}
		t.Rows = append(t.Rows, append(row, ratioOf(target.Total)))
	}
	return t
}

func ratioOf(s *measure.Statistic) string {
	if s == nil || s.Ratio == nil {
		return "–"
	}
	return ratio(*s.Ratio)
}
