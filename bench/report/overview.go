package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"math"

	"bfsd/bench/internal/result"
)

// The overview is a template and no plot, so that the README's copy is small and has readable
// diffs. It paints its own background, because an image cannot know the colour of its page.
//
//go:embed overview.tmpl
var overviewText string

// The overview's layout, in pixels.
const (
	overviewHead   = 100 // title, conditions and legend
	overviewRow    = 58  // a server's name and bar
	overviewBar    = 600 // the longest bar
	overviewLegend = 110 // an entry of the legend
)

// overview is a chart with a bar for each server, in which the phases are stacked.
type overview struct {
	Title, Conditions string
	Height            int
	Legend            []segment
	Bars              []stackedBar
}

type stackedBar struct {
	Name, Total, Ratio string
	Y, Width           int
	Segments           []segment
}

type segment struct {
	Name, Colour string
	X, Width     int
}

// overview compares the targets without faults.
func (s *andrewSummary) overview() *overview {
	c := &overview{Title: s.workloadName(), Conditions: s.conditions(), Height: overviewHead}
	for i, phase := range s.phases() {
		rgb := palette[i%len(palette)]
		colour := fmt.Sprintf("#%02x%02x%02x", rgb.R, rgb.G, rgb.B)
		c.Legend = append(c.Legend, segment{Name: phase, Colour: colour, X: i * overviewLegend})
	}
	longest := 0.0
	for _, t := range s.normal() {
		longest = max(longest, secondsOf(t))
	}
	if longest == 0 {
		return c
	}
	for _, t := range s.normal() {
		bar := stackedBar{Name: s.readableName(t) + failuresOf(t), Y: c.Height}
		if secondsOf(t) > 0 {
			bar.Total = fmt.Sprintf("%.2f s", secondsOf(t))
			bar.stack(t, c.Legend, overviewBar*secondsOf(t)/longest)
			if t == s.baseline() {
				bar.Ratio = "baseline"
			} else if t.Total.Ratio != nil {
				bar.Ratio = result.Ratio(*t.Total.Ratio)
				bar.Name += noiseOf(t, s.baseline())
			}
		}
		c.Bars = append(c.Bars, bar)
		c.Height += overviewRow
	}
	return c
}

// noiseOf is the warning that follows a target's name if its ratio says little, or "".
func noiseOf(t, base *andrewTarget) string {
	if base == nil || base.Total == nil || t.Total.Max == 0 || t.Total.Min > base.Total.Max || base.Total.Min > t.Total.Max {
		return ""
	}
	return " (the ranges overlap, so the ratio may be noise)"
}

// secondsOf is the median total, or 0 if no run succeeded.
func secondsOf(t *andrewTarget) float64 {
	if t.Total == nil {
		return 0
	}
	return t.Total.Median
}

// stack divides width among the phases. Their medians need not add up to the median total, so they
// give only the shares: the lengths of bars then agree with the printed ratios.
func (b *stackedBar) stack(t *andrewTarget, phases []segment, width float64) {
	var ends []float64
	sum := 0.0
	for _, phase := range phases {
		if v := t.Phases[phase.Name]; v != nil && v.Median > 0 {
			sum += v.Median
			ends = append(ends, sum)
			b.Segments = append(b.Segments, segment{Name: fmt.Sprintf("%s: %.2f s", phase.Name, v.Median), Colour: phase.Colour})
		}
	}
	for i, end := range ends {
		right := int(math.Round(width * end / sum))
		b.Segments[i].X, b.Segments[i].Width = b.Width, right-b.Width
		b.Width = right
	}
}

func (c *overview) svg() ([]byte, error) {
	if len(c.Bars) == 0 {
		return nil, errNothing
	}
	var svg bytes.Buffer
	if err := template.Must(template.New("overview").Parse(overviewText)).Execute(&svg, c); err != nil {
		return nil, fmt.Errorf("draw %s: %w", c.Title, err)
	}
	return svg.Bytes(), nil
}
