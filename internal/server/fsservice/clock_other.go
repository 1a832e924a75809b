//go:build !linux

package fsservice

import "time"

// Now is the time of day for files.
func Now() time.Time { return time.Now() }
