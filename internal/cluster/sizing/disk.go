package sizing

import (
	"math"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"bfsd/fsstate/fsop"
	"bfsd/replica/config"
)

// The estimate errs on the safe side: a store takes more disk space than its files.
const (
	rewriteFactor = 4       // a small store takes this many times the size of its files while it rewrites them (TestDiskUsageLevelsOff)
	rewriteMost   = 1 << 30 // a large store takes at most this much more, because Pebble rewrites one part at a time
)

// RoomFor returns how many bytes of files fit into a store that may take share bytes of disk, with
// a log of at most log bytes.
func RoomFor(share, log uint64) uint64 {
	// On a small disk the log gets half: it only fills up if full batches follow each other.
	share -= min(log, share/2)
	room := share / rewriteFactor
	if share > rewriteMost {
		room = max(room, (share-rewriteMost)/8*7) // an eighth holds outdated pages
	}
	room -= min(room, fsop.AuditLogBytesFor(room/65*64))
	return max(room, 1) // 0 means no limit
}

// diskFor is the inverse of RoomFor.
func diskFor(size, log uint64) uint64 {
	size += fsop.AuditLogBytesFor(size)
	files := min(size*rewriteFactor, (size+6)/7*8+rewriteMost)
	return files + min(log, files)
}

// LogBytes is the most disk space that the log takes.
func LogBytes(t *config.Tunables) uint64 {
	const ( // in checkpoint intervals
		records = 2 * 2 // the window, in the write-ahead log and in tables
		kept    = 1     // pages below the window, for peers that lag (store.KeepRuns)
	)
	return (records + kept) * t.CheckpointInterval * uint64(t.BatchBytes)
}

// shortestInterval is the smallest result of CheckpointInterval, because checkpoints cost time.
const shortestInterval = 8

// CheckpointInterval is the setting for a new cluster whose replicas all have their data in dir. It
// is shorter on a small disk, so that the log leaves room for files.
func CheckpointInterval(t *config.Tunables, dir string, replicas int) uint64 {
	free, err := FreeSpace(existing(dir))
	if err != nil {
		return t.CheckpointInterval
	}
	one := *t
	one.CheckpointInterval = 1
	return min(t.CheckpointInterval, max(shortestInterval, free/uint64(replicas)/(4*LogBytes(&one))))
}

// existing returns dir or its nearest existing ancestor.
func existing(dir string) string {
	for {
		_, err := os.Stat(dir)
		parent := filepath.Dir(dir)
		if err == nil || parent == dir {
			return dir
		}
		dir = parent
	}
}

// sizeOnDisk is the default size of a file system whose replicas keep their stores below dir: what
// half of the free space has room for, in whole GiB. It is 0 if that is none, or if the machine has
// too little memory for replicas that read from their disks.
func sizeOnDisk(dir string, replicas int) uint64 {
	free, err := FreeSpace(existing(dir))
	if err != nil {
		return 0
	}
	tunables := config.DefaultTunables()
	size := RoomFor(free/2/uint64(replicas), LogBytes(&tunables)) >> 30 << 30
	if WarningHere(size, replicas, config.Disk) != "" {
		return 0
	}
	return size
}

// FreeSpace is the number of bytes that are free on the file system of a directory.
func FreeSpace(dir string) (uint64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	if s.Blocks == 0 { // a tmpfs without a limit, ramfs, or a file system that does not know its size
		return math.MaxInt64, err
	}
	return availableBytes(&s), err
}
