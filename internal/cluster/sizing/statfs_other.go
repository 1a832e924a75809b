//go:build !linux

package sizing

import "golang.org/x/sys/unix"

// On FreeBSD, Bavail is negative once root has written into the reserve.
func availableBytes(s *unix.Statfs_t) uint64 { return uint64(max(s.Bavail, 0)) * uint64(s.Bsize) }
