package sizing

import "golang.org/x/sys/unix"

// Linux counts in fragments: its Bsize is only the preferred size of a transfer.
func availableBytes(s *unix.Statfs_t) uint64 { return s.Bavail * uint64(s.Frsize) }
