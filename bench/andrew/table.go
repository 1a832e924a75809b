package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"bfsd/bench/internal/paper"
	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/compare"
)

// print writes a readable summary. Comparisons come first: with the old version, and with the
// paper. Times, faults and counts follow.
func (s *summary) print(w io.Writer) error {
	s.printHead(w)
	if err := errors.Join(s.printCounts(w), s.printAgainstOld(w), s.printTables(w)); err != nil {
		return err
	}
	fmt.Fprintln(w)
	s.printNotes(w)
	for _, t := range s.Skipped {
		fmt.Fprintf(w, "%s: skipped, %s\n", t.Target, t.Reason)
	}
	for _, t := range s.Targets {
		if t.Failed > 0 {
			fmt.Fprintf(w, "%s: %d of %d runs FAILED and are not in the figures; see observations.jsonl\n", title(t), t.Failed, t.Runs)
		}
	}
	return nil
}

func (s *summary) printTables(w io.Writer) error {
	files := (*result.Files)(s)
	head := []string{""}
	var normal []*targetSummary
	for _, t := range s.Targets {
		if t.Fault == faultNone {
			head = append(head, title(t))
			normal = append(normal, &t)
		}
	}
	tables := paper.Andrew(files)
	if len(normal) > 0 {
		tables = append(tables, files.Times(head, normal))
	}
	if len(normal) < len(s.Targets) {
		tables = append(tables, s.faultTable())
	}
	for _, t := range append(tables, files.Counts(head, normal)) {
		if err := t.Print(w); err != nil {
			return err
		}
	}
	return nil
}

func (s *summary) printNotes(w io.Writer) {
	for _, note := range s.Notes {
		fmt.Fprint(w, compare.Wrap(note))
	}
}

func (s *summary) printHead(w io.Writer) {
	client := s.Client + " client"
	if s.Kernel != "" {
		client += " (" + s.Kernel + ")"
	}
	if s.CPUs > 1 {
		client += fmt.Sprintf(" with %d CPUs", s.CPUs)
	}
	if len(s.Mount) > 0 {
		client += ", mounted with " + strings.Join(s.Mount, ",")
	}
	if s.Network != "" {
		client += ", links of " + s.Network
	}
	if s.Latency != "" {
		client += ", " + s.Latency + " apart"
	}
	if s.Flush != "" {
		client += ", modelled disks that flush in " + s.Flush
	}
	if s.Neighbour {
		client += ", beside a neighbour"
	}
	runs := 0
	for _, t := range s.Targets {
		runs = max(runs, t.Runs)
	}
	fmt.Fprintf(w, "\nworkload %s: %s, scale %d (files: %d, %.1f MB), %d runs interleaved, %s\n",
		s.Workload, client, s.Scale, s.Files, float64(s.Bytes)/1e6, runs, s.Date.Format("2006-01-02 15:04"))
	fmt.Fprintf(w, "%s, %d cores, %s, %s", s.Machine.CPU, s.Machine.Cores, s.Machine.System, s.Machine.Go)
	if s.Compiler != "" {
		fmt.Fprintf(w, "; Make compiles with %s", s.Compiler)
	}
	if s.Machine.Commit != "" {
		fmt.Fprintf(w, "; commit %s", s.Machine.Commit)
	}
	if s.Load != nil {
		fmt.Fprintf(w, "; load average %.1f–%.1f", s.Load.Min, s.Load.Max)
	}
	if c := s.Settings; c != nil {
		fmt.Fprintf(w, "\nbfs: %d processes, batches of up to %d requests or %d bytes, %d in flight, a checkpoint every %d batches, view-change timeout %d ms",
			c.Processes, c.BatchRequests, c.BatchBytes, c.BatchWindow, c.CheckpointInterval, c.ViewChangeTimeoutMS)
	}
	for _, t := range s.Targets {
		if t.Version != "" {
			fmt.Fprintf(w, "\n%s: %s", t.Target, t.Version)
		}
	}
	fmt.Fprint(w, "\n")
}

// title is the target's name for readers.
func title(s targetSummary) string {
	name := s.Target
	if s.Replicas > 0 {
		name += fmt.Sprintf(" (%d replicas, %s)", s.Replicas, s.Durability)
	}
	if s.Fault != faultNone {
		name += ", " + s.Fault
	}
	return name + result.MachinesSuffix(s.Machines)
}

func (s *summary) faultTable() *result.Table {
	var rows [][]string
	for _, t := range s.Targets {
		if t.Replicas == 0 || strings.HasSuffix(t.Target, oldSuffix) {
			continue
		}
		name := t.Fault
		if t.Off != "" {
			name += "," + result.OffInfix + t.Off
		}
		toNormal := "-"
		if t.ToNormal != nil {
			toNormal = fmt.Sprintf("%.2f", *t.ToNormal)
		}
		rows = append(rows, []string{
			name, t.Total.Cell("%.3f"), toNormal, t.LongestPause.Cell("%.3f"),
			t.ViewChanges.Cell("%.0f"), t.Recovered.Cell("%.2f"), fmt.Sprintf("%d of %d", t.Runs-t.Failed, t.Runs),
		})
	}
	return &result.Table{
		Caption: "bfs under faults, in seconds: median (min–max).",
		Head:    []string{"fault", "total", "slowdown", "longest pause", "view changes", "back after", "verified"},
		Rows:    rows,
		Notes:   []string{result.FaultTerms},
	}
}
