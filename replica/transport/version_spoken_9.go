//go:build bfsd_protocol_9

package transport

// Only for the test of a rolling upgrade: a release that no longer speaks its predecessor's version.
const (
	oldest = 9
	newest = 9
)
