//go:build bfsd_protocol_7_8

package transport

// Only for the test of a rolling upgrade: a release with one more version than its predecessor, but no other change.
const (
	oldest = 7
	newest = 8
)
