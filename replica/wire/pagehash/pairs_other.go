//go:build !amd64 || purego

package pagehash

import "crypto/sha256"

// sumPairs hashes nothing here.
func sumPairs([][sha256.Size]byte, []byte, []byte) int { return 0 }
