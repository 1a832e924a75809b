//go:build bfsd_protocol_next

package transport

// Only for the test of a rolling upgrade: a release that no longer speaks its predecessor's version.
const (
	oldest = 11
	newest = 11
)
