package doctor

import (
	"math"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/terminal"
)

const (
	diskSpare   = 1 << 30  // below it a warning: rewriting the store temporarily takes several times its size
	diskNone    = 64 << 20 // below it the replica is about to stop
	inodesSpare = 1024     // below it a warning
	inodesNone  = 16       // below it the store may fail to make its next log and tables
)

const fewInodesAdvice = "Each file takes an inode, however much space is free. Remove files outside its store, or enlarge the disk: " +
	"a replica that cannot make a file stops. See docs/recovery.md#a-disk-is-full."

// space checks the bytes and the inodes that are free on the file system of a directory.
func (x *examination) space(dir string) error {
	free, err := x.machine.free(dir)
	if err != nil {
		return err
	}
	inodes := freeInodes(dir)
	severity := Warning
	if free < diskNone || inodes < inodesNone {
		severity = Wrong
	}
	switch {
	case inodes < inodesSpare:
		x.find(severity, "disk", fewInodesAdvice, "%s has %s left, and %s", terminal.Quote(dir), terminal.Count(inodes, "inode"), terminal.Size(free))
	case free < diskSpare:
		x.find(severity, "disk", lowDiskAdvice, "%s has %s left", terminal.Quote(dir), terminal.Size(free))
	default:
		x.ok("disk", "%s has %s left", terminal.Quote(dir), terminal.Size(free))
	}
	return nil
}

// freeInodes is the number of files that can still be made on the file system of a directory. It is
// huge if that tells no limit, as btrfs and CephFS do.
func freeInodes(dir string) int64 {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	free := int64(s.Ffree)
	if err != nil || s.Files == 0 || free < 0 {
		return math.MaxInt64
	}
	return free
}

// onOtherDisk reports whether two paths exist, and lead to different file systems.
func onOtherDisk(a, b string) bool {
	var first, second unix.Stat_t
	if unix.Stat(a, &first) != nil || unix.Stat(b, &second) != nil {
		return false
	}
	return first.Dev != second.Dev
}
