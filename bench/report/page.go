package main

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"bfsd/bench/internal/result"
)

//go:embed page.html
var pageText string

type page struct {
	Date     time.Time // of the newest measurement
	Machines []string
	Commits  []string
	Overview section // the first workload's chart and notes
	Sections []*section
}

// section shows one result of a benchmark.
type section struct {
	Title   string
	Date    time.Time
	Command string
	Machine string
	Commit  string
	Facts   []fact
	Parts   []part // in this order
	err     error  // of the first plot that could not be drawn
}

type fact struct{ Name, Text string }

// part is a table, a plot or notes.
type part struct {
	Table *table
	Name  string        // of the plot
	Plot  template.HTML // SVG
	Notes []string
}

type table = result.Table

type chart interface{ svg() ([]byte, error) }

func newPage(all []measurement) (*page, error) {
	p, first := &page{}, firstWorkload(all)
	for _, m := range all {
		show := andrewSection
		switch {
		case m.null != nil:
			show = nullSection
		case m.wan != nil:
			show = wanSection
		}
		sec := show(&m)
		if sec.err != nil {
			return nil, sec.err
		}
		if first != nil && m.andrew == first { // the overview has its notes
			sec.Parts = slices.DeleteFunc(sec.Parts, func(p part) bool { return slices.Equal(p.Notes, first.notes()) && p.Notes != nil })
		}
		p.Sections = append(p.Sections, sec)
		if m.head.Date.After(p.Date) {
			p.Date = m.head.Date
		}
	}
	p.Machines = result.Distinct(p.Sections, func(s *section) string { return s.Machine })
	p.Commits = result.Distinct(p.Sections, func(s *section) string { return s.Commit })
	if first != nil {
		p.Overview.draw("overview", first.overview())
		p.Overview.note(first.notes())
	}
	return p, p.Overview.err
}

// firstWorkload returns the first result of bench/andrew, or nil.
func firstWorkload(all []measurement) *andrewSummary {
	for _, m := range all {
		if m.andrew != nil {
			return m.andrew
		}
	}
	return nil
}

func newSection(m *measurement, title string) *section {
	h := &m.head
	return &section{
		Title: title, Date: h.Date, Command: strings.Join(h.Command, " "), Commit: h.Machine.Commit,
		Machine: fmt.Sprintf("%s, %d cores, %d MiB, %s, %s", h.Machine.CPU, h.Machine.Cores, h.Machine.MemoryMB, h.Machine.System, h.Machine.Go),
	}
}

// add adds the tables that are not nil.
func (s *section) add(tables ...*table) {
	for _, t := range tables {
		if t != nil {
			s.Parts = append(s.Parts, part{Table: t})
		}
	}
}

func (s *section) note(notes []string) { s.Parts = append(s.Parts, part{Notes: notes}) }

// draw adds a plot, unless it has no values.
func (s *section) draw(name string, c chart) {
	text, err := c.svg()
	if err != nil {
		if !errors.Is(err, errNothing) {
			s.err = cmp.Or(s.err, err)
		}
		return
	}
	// The XML declaration and the document type are not allowed inside HTML.
	if i := strings.Index(string(text), "<svg"); i > 0 {
		text = text[i:]
	}
	s.Parts = append(s.Parts, part{Name: name, Plot: template.HTML(text)})
}

func (p *page) render(w io.Writer) error {
	if err := template.Must(template.New("page").Parse(pageText)).Execute(w, p); err != nil {
		return fmt.Errorf("write the page: %w", err)
	}
	return nil
}

// writePlots writes each plot to a separate file.
func (p *page) writePlots(dir string) error {
	for _, s := range append([]*section{&p.Overview}, p.Sections...) {
		for _, part := range s.Parts {
			if part.Plot == "" {
				continue
			}
			name := filepath.Join(dir, part.Name+".svg")
			if err := writeFile(name, []byte(part.Plot)); err != nil {
				return fmt.Errorf("write a plot: %w", err)
			}
		}
	}
	return nil
}
