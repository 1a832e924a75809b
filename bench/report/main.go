package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/alecthomas/kong"
)

// options are the flags.
type options struct {
	Out    string   `help:"The page to write (${default})." default:"observations/report.html" placeholder:"FILE"`
	SVG    string   `name:"svg" help:"Write every plot into this directory too." placeholder:"DIR"`
	Chart  string   `help:"Also write the page's first chart to this file: the phases of the first workload, for each server." placeholder:"FILE.svg"`
	Manual []string `help:"Also write the figures into these Markdown pages, as make figures does." placeholder:"FILE"`
	Peers  []string `help:"Also write the comparison with Gluster and Ceph into these Markdown pages, as make bench-peers does." placeholder:"FILE"`
	Dirs   []string `arg:"" name:"dir" help:"Directories with a benchmark's summary.json, in the order of the page. Missing ones are skipped with a message."`
}

func main() {
	var o options
	kong.Parse(&o, kong.Name("report"), kong.Description("Makes one self-contained HTML page of what bench/andrew, bench/null and bench/wan measured."))
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "report:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	var all []measurement
	for _, dir := range o.Dirs {
		m, err := read(dir)
		if errors.Is(err, os.ErrNotExist) {
			fmt.Fprintf(os.Stderr, "report: nothing was measured in %s\n", dir)
			continue
		}
		if err != nil {
			return err
		}
		all = append(all, m)
	}
	if len(all) == 0 {
		return errors.New("nothing was measured in any of the directories: run a benchmark first, such as make bench")
	}
	if err := fillManual(all, ofFigures, o.Manual); err != nil {
		return err
	}
	if err := fillManual(all, ofPeers, o.Peers); err != nil {
		return err
	}
	p, err := newPage(all)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	if err := p.render(&text); err != nil {
		return err
	}
	if err := writeFile(o.Out, text.Bytes()); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	if o.Chart != "" {
		if err := writeChart(o.Chart, all); err != nil {
			return fmt.Errorf("write the chart: %w", err)
		}
	}
	if o.SVG == "" {
		return nil
	}
	return p.writePlots(o.SVG)
}

func writeChart(name string, all []measurement) error {
	s := firstWorkload(all)
	if s == nil {
		return errors.New("none of the directories has results of bench/andrew")
	}
	svg, err := s.overview().svg()
	if err != nil {
		return fmt.Errorf("%s: %w", s.title(), err)
	}
	return writeFile(name, svg)
}

// writeFile writes a file, and creates its directory if necessary.
func writeFile(name string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, data, 0o644)
}
