//go:build bfsd_protocol_6_7

package transport

// Only for the test of a rolling upgrade: a release with one more version than its predecessor, but no other change.
const (
	oldest = 6
	newest = 7
)
