// Package quorum draws conclusions from reports of which up to f may be false.
package quorum

import (
	"cmp"
	"slices"
)

// Reached returns the highest value that f+1 reports reach, so that a true one does; zero if there are fewer. With 2f+1
// reports or more, it lies between two true ones. It sorts said.
func Reached[T cmp.Ordered](said []T, f int) (value T) {
	if len(said) <= f {
		return value
	}
	slices.Sort(said)
	return said[len(said)-1-f]
}
