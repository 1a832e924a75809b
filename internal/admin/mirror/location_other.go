//go:build !linux

package mirror

// birthOf returns a number that a copy of a directory does not share.
func birthOf(path string) (uint64, error) { return inodeOf(path) }
