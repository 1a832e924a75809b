package store

// Log records are deleted after a checkpoint interval, so a memtable that holds a whole interval saves most of them from being written
// again. But Pebble keeps a log file for each of up to six memtables, which could fill a small disk that several replicas share.
const (
	memTableMost  = 64 << 20
	memTableLeast = 4 << 20
	memTablePart  = 256 // this fraction of the free space goes into one memtable
)

// memTableSize returns the maximum size of a memtable, by the free disk space.
func (s *Store) memTableSize() uint64 {
	for _, dir := range []string{s.dir, s.fs.PathDir(s.dir)} { // the first may not exist yet
		if disk, err := s.fs.GetDiskUsage(dir); err == nil && disk.TotalBytes > 0 { // 0: no limit, or unknown
			return min(max(disk.AvailBytes/memTablePart, memTableLeast), memTableMost)
		}
	}
	return memTableMost
}
