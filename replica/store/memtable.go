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

// Pebble compacts a deleted pair away only after the deletion has left the memtable. With pages in blocks that fills slowly, so gigabytes would
// stay, above all the pages of an earlier release that users replace.

// shadowedMost is how many bytes of tables may wait for that.
const shadowedMost = 64 << 20

// noteDeleted adds up how many bytes a checkpoint's deletions may free at most, and flushes the memtable if that is worth it.
func (s *Store) noteDeleted(pairs []page) error {
	inTables := func(from, end []byte) uint64 {
		bytes, _ := s.db.EstimateDiskUsage(from, end) // a damaged table is the scrub's matter
		return bytes
	}
	for _, g := range pairs {
		if g.end != nil {
			s.shadowed += inTables(g.key, g.end)
		} else if g.value == nil {
			s.shadowed += blockSize
		}
	}
	if s.shadowed < shadowedMost {
		return nil
	}
	if s.shadowed = 0; inTables([]byte{prefixState}, []byte{prefixState + 1}) < shadowedMost {
		return nil
	}
	return s.db.Flush()
}
