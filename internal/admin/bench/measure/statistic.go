package measure

import (
	"fmt"
	"slices"
)

// Statistic summarises a quantity over several runs. Ratio compares its median with a baseline's.
type Statistic struct {
	Median float64  `json:"median"`
	Min    float64  `json:"min"`
	Max    float64  `json:"max"`
	Ratio  *float64 `json:"ratio,omitempty"`
}

// NewStatistic returns nil if there are no values.
func NewStatistic(values []float64) *Statistic {
	if len(values) == 0 {
		return nil
	}
	sorted := slices.Sorted(slices.Values(values))
	return &Statistic{Median: median(sorted), Min: sorted[0], Max: sorted[len(sorted)-1]}
}

// median returns the median of sorted values.
func median(sorted []float64) float64 {
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// Compare sets the ratio to a baseline if both have values.
func (s *Statistic) Compare(base *Statistic) {
	if s == nil || base == nil || base.Median == 0 {
		return
	}
	s.Ratio = new(s.Median / base.Median)
}

// Cell formats the statistic for a table: median (min–max) ×ratio; a dash for none.
func (s *Statistic) Cell(format string) string {
	if s == nil {
		return "-"
	}
	text := fmt.Sprintf(format+" ("+format+"–"+format+")", s.Median, s.Min, s.Max)
	if s.Ratio != nil {
		text += fmt.Sprintf(" ×%.2f", *s.Ratio)
	}
	return text
}
