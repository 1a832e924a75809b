//go:build bfsd_protocol_7

package transport

// Only for the test of a rolling upgrade: a release that no longer speaks its predecessor's version.
const (
	oldest = 7
	newest = 7
)
