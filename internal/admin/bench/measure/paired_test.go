package measure

import "testing"

// The ranks are those of the binomial distribution with p = 1/2, at 2.5 % on each side.
func TestPairedHasTheIntervalOfTheSignTest(t *testing.T) {
	for pairs, want := range map[int]string{
		0: "-", 1: "×1.00", 5: "×3.00", 6: "×3.50 (1.00–6.00)", 8: "×4.50 (1.00–8.00)", 9: "×5.00 (2.00–8.00)",
		20: "×10.50 (6.00–15.00)", 100: "×50.50 (40.00–61.00)", 1000: "×500.50 (469.00–532.00)",
	} {
		var ratios []float64
		for rank := pairs; rank > 0; rank-- {
			ratios = append(ratios, float64(rank))
		}
		if got := NewPaired(ratios).Cell(); got != want {
			t.Errorf("%d pairs: %s, want %s", pairs, got, want)
		}
	}
}
