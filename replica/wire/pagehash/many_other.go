//go:build !amd64 || purego

package pagehash

import "crypto/sha256"

// sumMany hashes nothing here.
func sumMany([][sha256.Size]byte, []byte, []byte) int { return 0 }
