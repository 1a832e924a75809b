package wire

import "bytes"

const elidedPrefix = "bfsd: a result with the digest "

// ElidedResult stands for a large result in a reply table that keeps only its digest.
func ElidedResult(d Digest) []byte { return append([]byte(elidedPrefix), d[:]...) }

// ParseElidedResult is the inverse of ElidedResult; ok is false for any other result.
func ParseElidedResult(result []byte) (d Digest, ok bool) {
	b, ok := bytes.CutPrefix(result, []byte(elidedPrefix))
	if !ok || len(b) != len(d) {
		return d, false
	}
	return Digest(b), true
}
