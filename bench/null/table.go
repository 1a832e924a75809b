package main

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"bfsd/bench/internal/paper"
	"bfsd/bench/internal/result"
	"bfsd/bench/internal/switches"
)

// conditions says how the figures were measured, and explains their terms.
func (s *summary) conditions(w io.Writer) {
	for _, terms := range result.NullTerms {
		fmt.Fprintf(w, "\n%s\n", terms)
	}
	fmt.Fprintf(w, "\nMeasured %s with `%s`", s.Date.Format("2006-01-02 15:04"), strings.Join(s.Command, " "))
	if s.Machine.Commit != "" {
		fmt.Fprintf(w, " at commit %s", s.Machine.Commit)
	}
	fmt.Fprintf(w, ".\n%s, %d cores, %d MB, %s, %s; load average before: %.2f. ", s.Machine.CPU, s.Machine.Cores, s.Machine.MemoryMB, s.Machine.System, s.Machine.Go, s.LoadBefore)
	fmt.Fprintf(w, "Durability %s; medians of %d interleaved runs of %.3g s each (smallest–largest).\n", s.Durability, s.Runs, s.Seconds)
	if s.Latency != "" {
		fmt.Fprintf(w, "Each packet was delayed by %s, except those of the echo. The CPU time for that is not counted.\n", s.Latency)
	}
	if s.Echo != nil {
		fmt.Fprintf(w, "For scale: a TCP echo of %d bytes between two goroutines took %.1f µs (%.1f–%.1f) in the same runs.\n", echoBytes, s.Echo.Median*1e6, s.Echo.Min*1e6, s.Echo.Max*1e6)
	}
}

// tables writes all results as Markdown, the comparison with the paper first.
func (s *summary) tables(w io.Writer) {
	show := func(part string, table func(io.Writer, []*entry)) {
		if entries := result.Where(s.Entries, func(e *entry) bool { return e.Part == part }); len(entries) > 0 {
			table(w, entries)
		}
	}
	show(partGroups, paperTable)
	show(partGroups, groupTables)
	show(partSwitches, switchTables)
	show(partViewChange, s.viewChangeTable)
	show(partCheckpoint, s.checkpointTable)
	s.conditions(w)
	for _, e := range s.Entries {
		if e.Failed > 0 {
			fmt.Fprintf(w, "\n%d of %d runs of %+v FAILED and are not in the figures.\n", e.Failed, e.Runs, e.key)
		}
	}
}

// paperTable writes the paper's table 1 beside ours, if any of its operations was measured.
func paperTable(w io.Writer, entries []*entry) {
	var ours []paper.NullLatency
	for _, e := range entries {
		if e.P50 != nil {
			ours = append(ours, paper.NullLatency{
				Op: e.Op, ReadOnly: e.Mode == modeReadOnly, Replicas: e.Replicas, Clients: e.Clients, Seconds: &e.P50.Statistic,
			})
		}
	}
	t := paper.Null(ours)
	if t == nil {
		return
	}
	fmt.Fprintf(w, "\n%s\n\n", t.Caption)
	header(w, t.Head)
	for _, row := range t.Rows {
		line(w, row)
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(t.Notes, " "))
}

// groupTables compares groups of several sizes with the unreplicated server: latency with the fewest clients,
// throughput with each number of clients, and processor time with the most.
func groupTables(w io.Writer, entries []*entry) {
	targets := result.Distinct(entries, func(e *entry) int { return e.Replicas })
	clients := result.Distinct(entries, func(e *entry) int { return e.Clients })
	rows := result.Distinct(entries, (*entry).workload)
	table := func(title, unit string, clients []int, cell func(*entry) string) {
		fmt.Fprintf(w, "\n**%s**, × is the ratio to the unreplicated server in the same run\n\n", title)
		head := []string{unit, "clients"}
		for _, n := range targets {
			head = append(head, groupName(n))
		}
		header(w, head)
		for _, row := range rows {
			for _, c := range clients {
				cells := []string{row, strconv.Itoa(c)}
				for _, n := range targets {
					e := find(entries, func(e *entry) bool { return e.workload() == row && e.Clients == c && e.Replicas == n })
					cells = append(cells, cell(cmp.Or(e, &entry{})))
				}
				line(w, cells)
			}
		}
	}
	table("Latency", "µs: p50, p99, p99.9", clients[:1], func(e *entry) string {
		if e.P50 == nil {
			return "–"
		}
		return fmt.Sprintf("%s, %.0f, %.0f", e.P50.cell(1e6), e.P99.Median*1e6, e.P999.Median*1e6)
	})
	table("Throughput", "operations per second", clients, func(e *entry) string { return e.Throughput.cell(1) })
	table("CPU time of one operation, all processes", "µs", clients[len(clients)-1:], func(e *entry) string { return e.CPUPerOp.cell(1e6) })
}

func groupName(replicas int) string {
	if replicas == 0 {
		return targetPlain
	}
	return fmt.Sprintf("n = %d", replicas)
}

// switchTables writes a table for each operation, with each optimisation off and all on.
func switchTables(w io.Writer, entries []*entry) {
	clients := result.Distinct(entries, func(e *entry) int { return e.Clients })
	few, many := clients[0], clients[len(clients)-1]
	offs := result.Distinct(entries, func(e *entry) switches.Off { return e.Off })
	for _, row := range result.Distinct(entries, (*entry).workload) {
		fmt.Fprintf(w, "\n**Each optimisation off: %s**, n = %d; × is the ratio to all on in the same run (smallest–largest)\n\n", row, entries[0].Replicas)
		header(w, []string{
			"off", "p50 µs, " + plural(few), "operations per second, " + plural(many),
			"CPU µs per operation, " + plural(many), "operations per batch, " + plural(many),
		})
		for _, off := range offs {
			at := func(clients int) *entry {
				return find(entries, func(e *entry) bool { return e.workload() == row && e.Clients == clients && e.Off == off })
			}
			a, b := at(few), at(many)
			if a == nil || b == nil {
				continue
			}
			name := cmp.Or(off.About(), "nothing")
			line(w, []string{name, a.P50.cell(1e6), b.Throughput.cell(1), b.CPUPerOp.cell(1e6), b.OpsPerBatch.plain(1, "%.1f")})
		}
	}
}

// viewChangeTable shows the outages after the primary was killed.
func (s *summary) viewChangeTable(w io.Writer, entries []*entry) {
	fmt.Fprintf(w, "\n**The primary killed (kill -9) under load**: the longest time in which no operation of any client ended. "+
		"The view-change timeout is %g s, but closed connections reveal a crash sooner\n\n", s.ViewChangeTimeout)
	header(w, []string{"group", "clients", "longest pause, s"})
	for _, e := range entries {
		line(w, []string{groupName(e.Replicas), strconv.Itoa(e.Clients), e.LongestPause.plain(1, "%.3f")})
	}
}

// checkpointTable shows the cost of checkpoints.
func (s *summary) checkpointTable(w io.Writer, entries []*entry) {
	fmt.Fprintf(w, "\n**Checkpoints**, n = %d, random pages of the state overwritten; × is the ratio to the longest interval in the same run\n\n", entries[0].Replicas)
	header(w, []string{"state", "batches between checkpoints", "clients", "p50 µs", "p99.9 µs", "longest µs", "operations per second", "CPU µs per operation"})
	for _, e := range entries {
		line(w, []string{
			fmt.Sprintf("%d MiB", e.StateMiB), strconv.Itoa(e.Interval), strconv.Itoa(e.Clients), e.P50.cell(1e6), e.P999.plain(1e6, "%.0f"),
			e.Max.plain(1e6, "%.0f"), e.Throughput.cell(1), e.CPUPerOp.cell(1e6),
		})
	}
	fmt.Fprintf(w, "\nThe same with 1 client, where every operation is a batch: the %d from a checkpoint on, and the others.\n\n", batchesAfter)
	header(w, []string{"state", "batches between checkpoints", "p50 µs after a checkpoint", "p50 µs otherwise", "longest µs after a checkpoint", "longest µs otherwise"})
	for _, e := range entries {
		if e.After != nil && e.Otherwise != nil {
			line(w, []string{
				fmt.Sprintf("%d MiB", e.StateMiB), strconv.Itoa(e.Interval), e.After.P50.plain(1e6, "%.0f"), e.Otherwise.P50.plain(1e6, "%.0f"),
				e.After.Max.plain(1e6, "%.0f"), e.Otherwise.Max.plain(1e6, "%.0f"),
			})
		}
	}
	for _, c := range s.Costs {
		if c.CPU != nil {
			fmt.Fprintf(w, "\nOne checkpoint of a state of %d MiB, on all replicas together: %.2f ms of CPU time (%.2f–%.2f), less what a longer interval saves by overwriting the same page twice.\n",
				c.StateMiB, c.CPU.Median*1e3, c.CPU.Min*1e3, c.CPU.Max*1e3)
		}
	}
}

// workload names a row of a table.
func (e *entry) workload() string {
	if e.Mode == modeReadOnly {
		return e.Op + " read-only"
	}
	return e.Op + " read-write"
}

// cell formats a figure with its ratio: median ×ratio (smallest–largest).
func (f *figure) cell(scale float64) string {
	if f == nil {
		return "–"
	}
	text := fmt.Sprintf("%.0f", f.Median*scale)
	if f.Ratio != nil {
		text += fmt.Sprintf(" ×%.2f (%.2f–%.2f)", *f.Ratio, *f.RatioMin, *f.RatioMax)
	}
	return text
}

// plain formats a figure with its range.
func (f *figure) plain(scale float64, format string) string {
	if f == nil {
		return "–"
	}
	return fmt.Sprintf(format+" ("+format+"–"+format+")", f.Median*scale, f.Min*scale, f.Max*scale)
}

func plural(clients int) string {
	if clients == 1 {
		return "1 client"
	}
	return fmt.Sprintf("%d clients", clients)
}

func header(w io.Writer, cells []string) {
	line(w, cells)
	fmt.Fprintln(w, strings.Repeat("|---", len(cells))+"|")
}

func line(w io.Writer, cells []string) { fmt.Fprintln(w, "| "+strings.Join(cells, " | ")+" |") }

// find returns the first matching entry, or nil.
func find(entries []*entry, is func(*entry) bool) *entry {
	return cmp.Or(result.Where(entries, is)...)
}
