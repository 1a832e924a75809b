package main

import (
	"fmt"
	"io"
	"strings"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/compare"
)

// print writes a readable summary: a table of the targets, and one of the faults if there are any.
func (s *summary) print(w io.Writer) error {
	s.printHead(w)
	head := []string{""}
	var normal []*targetSummary
	for _, t := range s.Targets {
		if t.Fault == faultNone {
			head, normal = append(head, title(t)), append(normal, &t)
		}
	}
	if len(normal) > 0 {
		fmt.Fprintln(w)
		if err := result.Print(w, head, (*result.Files)(s).Rows(normal)); err != nil {
			return err
		}
	}
	if len(normal) < len(s.Targets) {
		if err := s.printFaults(w); err != nil {
			return err
		}
	}
	if err := s.printCounts(w); err != nil {
		return err
	}
	if err := s.printAgainstOld(w); err != nil {
		return err
	}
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
	fmt.Fprint(w, "\nseconds: median (min–max)")
	if s.Baseline != "" {
		fmt.Fprintf(w, ", × is the ratio to %s", s.Baseline)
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

func (s *summary) printFaults(w io.Writer) error {
	fmt.Fprint(w, "\nbfs under faults; ×× is the ratio to its total without one\n\n")
	var rows [][]string
	for _, t := range s.Targets {
		if t.Replicas == 0 || strings.HasSuffix(t.Target, oldSuffix) {
			continue
		}
		toNormal := "-"
		if t.ToNormal != nil {
			toNormal = fmt.Sprintf("%.2f", *t.ToNormal)
		}
		rows = append(rows, []string{
			t.Fault, t.Total.Cell("%.3f"), toNormal, t.LongestPause.Cell("%.3f"),
			t.ViewChanges.Cell("%.0f"), t.Recovered.Cell("%.2f"), fmt.Sprintf("%d of %d", t.Runs-t.Failed, t.Runs),
		})
	}
	return result.Print(w, []string{"fault", "total", "××", "longest pause", "views", "back after", "verified"}, rows)
}
