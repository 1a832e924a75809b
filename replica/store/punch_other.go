//go:build !linux

package store

import "github.com/cockroachdb/pebble/v2/vfs"

// punch would make a hole in a file. Here the bytes stay, and are used again.
func punch(vfs.File, int64, int64) {}
