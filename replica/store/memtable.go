package store

// Log records are deleted after a checkpoint interval, so a memtable that holds a whole interval saves most of them from being written
// again. But Pebble keeps a log file for each of up to six memtables, which could fill a small disk that several replicas share.
const (
	memTableMost  = 64 << 20
	memTableLeast = 4 << 20
	memTablePart  = 256 // this fraction of the free space goes into one memtable
)

// flushAdopted is from how many pages of large writes on a checkpoint flushes the memtable. Their places
// are never deleted soon, and would only make it grow to its largest size.
const flushAdopted = 32 << 20 / blockSize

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

// inTables estimates the bytes that tables have from one key to another.
func (s *Store) inTables(from, end []byte) uint64 {
	bytes, _ := s.db.EstimateDiskUsage(from, end) // a damaged table is the scrub's matter
	return bytes
}

func (s *Store) pairsInTables() uint64 {
	return s.inTables([]byte{prefixState}, []byte{prefixState + 1})
}

// shadow adds up about how many bytes of tables a change of the state may make obsolete.
func (s *Store) shadow(g page) {
	switch {
	case g.key[0] != prefixState:
	case g.end != nil:
		s.shadowed += s.inTables(g.key, g.end)
	case g.value == nil:
		s.shadowed += blockSize
	default:
		s.shadowed += uint64(len(g.value))
	}
}

// flushDeletions flushes the memtable if that may free much.
func (s *Store) flushDeletions() error {
	if s.shadowed-s.flushedAt < shadowedMost {
		return nil
	}
	if s.flushedAt = s.shadowed; s.pairsInTables() < shadowedMost {
		return nil
	}
	return s.flush()
}

// startFlush begins to flush the memtable, and returns a channel that is closed at the end. Pebble
// changes the log file for that, so this takes its turn among the writers (see write).
func (s *Store) startFlush() (<-chan struct{}, error) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	return s.db.AsyncFlush()
}

// flush flushes the memtable. Writers wait only for its start.
func (s *Store) flush() error {
	flushed, err := s.startFlush()
	if err != nil {
		return err
	}
	<-flushed
	return nil
}
