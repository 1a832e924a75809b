package quorum

import "testing"

func TestFalseReportsRaiseNothing(t *testing.T) {
	for _, tc := range []struct {
		said    []int
		f, want int
	}{
		{nil, 0, 0},
		{[]int{7}, 0, 7},
		{[]int{99}, 1, 0},
		{[]int{99, 3}, 1, 3},
		{[]int{3, 99, 5, 4}, 1, 5},
		{[]int{99, 1, 98, 2, 3}, 2, 3},
	} {
		if got := Reached(tc.said, tc.f); got != tc.want {
			t.Errorf("of %v with f = %d: %d, want %d", tc.said, tc.f, got, tc.want)
		}
	}
}
