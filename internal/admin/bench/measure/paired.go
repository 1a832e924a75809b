package measure

import (
	"fmt"
	"math"
	"slices"
)

// Paired compares two things that were measured in turn. A machine whose speed drifts slows both runs of a pair alike, so the ratios of
// pairs show a difference that the ranges of the two series hide.
type Paired struct {
	Pairs int     `json:"pairs"`
	Ratio float64 `json:"ratio"` // the median of the pairs' ratios
	// The true median lies between Low and High with a confidence of at least 95 %. Both are 0 with fewer than six pairs, which cannot
	// give that confidence.
	Low  float64 `json:"low,omitempty"`
	High float64 `json:"high,omitempty"`
}

// NewPaired takes the ratio of each pair, and returns nil if there is none. The interval is that of the sign test, which assumes nothing
// about the distribution: single runs take several times as long as others.
func NewPaired(ratios []float64) *Paired {
	n := len(ratios)
	if n == 0 {
		return nil
	}
	sorted := slices.Sorted(slices.Values(ratios))
	p := &Paired{Pairs: n, Ratio: median(sorted)}
	exactly := math.Pow(0.5, float64(n)) // the probability that exactly k ratios are below the true median
	for k, atMost := 0, exactly; atMost <= 0.025; k++ {
		p.Low, p.High = sorted[k], sorted[n-1-k]
		exactly *= float64(n-k) / float64(k+1)
		atMost += exactly
	}
	return p
}

// PairsMin is the number of pairs from which there is an interval.
const PairsMin = 6

// Exceeds reports whether the ratio is above limit beyond the noise: its whole interval is. p may
// be nil.
func (p *Paired) Exceeds(limit float64) bool { return p != nil && p.Low > limit }

// MayExceed reports whether the noise leaves a ratio above limit possible. p may be nil.
func (p *Paired) MayExceed(limit float64) bool {
	return p != nil && (p.Pairs < PairsMin || p.High > limit)
}

// Cell formats the comparison for a table: ×ratio (low–high); a dash for none.
func (p *Paired) Cell() string {
	switch {
	case p == nil:
		return "-"
	case p.High == 0:
		return fmt.Sprintf("×%.2f", p.Ratio)
	}
	return fmt.Sprintf("×%.2f (%.2f–%.2f)", p.Ratio, p.Low, p.High)
}
