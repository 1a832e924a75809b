package main

import (
	_ "embed"
	"fmt"
	"os"
	"regexp"
	"strings"
	"text/template"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

//go:embed manual.tmpl
var manualTables string

// tables are the templates for the parts of pages that have one kind of mark. Each kind has a Make
// target, which leaves the other parts alone.
type tables struct{ mark, templates string }

var (
	ofFigures = tables{"figures", manualTables}
	ofPeers   = tables{"peers", peerTables}
)

// marked matches a part of a page, and the name of its template.
func (ts tables) marked() *regexp.Regexp {
	return regexp.MustCompile(`(?s)<!-- ` + ts.mark + `: ([a-z-]+) -->\n.*?<!-- end -->`)
}

// results are the measurements of one machine and one build, as the templates see them.
type results []measurement

// fillManual writes the figures into the marked parts of Markdown pages. If a figure is missing,
// no page changes.
func fillManual(all results, ts tables, pages []string) error {
	if len(pages) == 0 {
		return nil
	}
	for _, m := range all {
		if m.head.Machine != all[0].head.Machine {
			return fmt.Errorf("%s and %s come from different machines or builds: measure all again", all[0].dir, m.dir)
		}
	}
	t, err := template.New("").Option("missingkey=error").Funcs(template.FuncMap{
		"list": func(names ...string) []string { return names }, "spread": spread, "times": times, "beside": beside, "seconds": seconds,
		"numbers": func(numbers ...int) []int { return numbers }, "callsPerMachine": callsPerMachine,
		"ms":      func(s float64) string { return fmt.Sprintf("%.0f", 1000*s) },
		"decimal": func(v float64) string { return fmt.Sprintf("%.1f", v) }, "standing": standing,
	}).Parse(ts.templates)
	if err != nil {
		return err
	}
	filled := make([]string, len(pages))
	for i, page := range pages {
		if filled[i], err = all.fill(t, ts, page); err != nil {
			return fmt.Errorf("fill in %s: %w", page, err)
		}
	}
	for i, page := range pages {
		if err := os.WriteFile(page, []byte(filled[i]), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (all results) fill(t *template.Template, ts tables, page string) (string, error) {
	old, err := os.ReadFile(page)
	if err != nil {
		return "", err
	}
	text := string(old)
	parts := ts.marked().FindAllStringSubmatch(text, -1)
	if len(parts) == 0 {
		return "", fmt.Errorf("nothing there matches %s", ts.marked())
	}
	for _, part := range parts {
		var table strings.Builder
		if err := t.ExecuteTemplate(&table, part[1], all); err != nil {
			return "", err
		}
		text = strings.Replace(text, part[0], fmt.Sprintf("<!-- %s: %s -->\n%s\n<!-- end -->", ts.mark, part[1], strings.TrimSpace(table.String())), 1)
	}
	return text, nil
}

// Machine names the machine.
func (all results) Machine() string {
	m := all[0].head.Machine
	return fmt.Sprintf("on a machine with %d cores (%s) and %.0f GiB of memory, %s, %s", m.Cores, m.CPU, float64(m.MemoryMB)/1024, m.System, m.Go)
}

// Series returns the summary in a directory.
func (all results) Series(dir string) (*andrewSummary, error) {
	for _, m := range all {
		if m.dir == dir && m.andrew != nil {
			return m.andrew, nil
		}
	}
	return nil, fmt.Errorf("the series %s is missing", dir)
}

// Target returns a server's runs without a fault.
func (all results) Target(dir, target string) (*andrewTarget, error) {
	return all.runs(dir, target, noFault, 0)
}

// Fault returns a server's runs with a fault.
func (all results) Fault(dir, target, fault string) (*andrewTarget, error) {
	return all.runs(dir, target, fault, 0)
}

// Machines returns a server's runs with one of the numbers of --machines.
func (all results) Machines(dir, target string, machines int) (*andrewTarget, error) {
	return all.runs(dir, target, noFault, machines)
}

// runs finds runs in a series. All of them must have succeeded.
func (all results) runs(dir, target, fault string, machines int) (*andrewTarget, error) {
	s, err := all.Series(dir)
	if err != nil {
		return nil, err
	}
	for i, t := range s.Targets {
		if t.Target == target && t.Fault == fault && t.Machines == machines && t.Failed == 0 {
			return &s.Targets[i], nil
		}
	}
	return nil, fmt.Errorf("in %s, the runs of %s%s with fault %s are missing or have failed", dir, target, result.MachinesSuffix(machines), fault)
}

// spread formats a median with the smallest and the largest value.
func spread(decimals int, s measure.Statistic) string {
	s.Ratio = nil
	return s.Cell(fmt.Sprintf("%%.%df", decimals))
}

// beside formats three cells: a figure, the baseline's, and their ratio.
func beside(decimals int, s, base measure.Statistic) string {
	return spread(decimals, s) + " | " + spread(decimals, base) + " | " + times(s, base)
}

// seconds formats three cells: the median totals of a target and of the baseline, and their ratio.
func seconds(t, base *andrewTarget) string {
	return fmt.Sprintf("%.1f s | %.1f s | %s", t.Total.Median, base.Total.Median, times(*t.Total, *base.Total))
}

func times(s, base measure.Statistic) string { return fmt.Sprintf("×%.2f", s.Median/base.Median) }
