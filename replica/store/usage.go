package store

// Usage is a store's disk usage and write volume.
type Usage struct {
	Bytes uint64 // of the disk, now: log, tables, blocks, and what is being rewritten
	Log   uint64 // of these, the write-ahead log
	Free  uint64 // what the file system has left for us; meaningless unless Capacity is set

	Capacity uint64 // of the file system; 0 if it does not tell

	// Totals since Open: bytes of records and pages stored, and bytes written for them to the log, in flushes and in
	// compactions. Their ratio is the write amplification.
	Given, Written uint64
}

// FreeBelow reports whether the file system is known to have fewer bytes left.
func (u Usage) FreeBelow(bytes uint64) bool { return u.Capacity > 0 && u.Free < bytes }

// Usage measures the store. It is safe on any goroutine, and returns the zero value for a closed store.
// It may wait for the disk.
func (s *Store) Usage() Usage {
	s.closing.RLock()
	defer s.closing.RUnlock()
	if s.closed {
		return Usage{}
	}
	m := s.db.Metrics()
	tables := m.Total()
	u := Usage{
		Bytes: m.DiskSpaceUsage(),
		Log:   max(m.WAL.PhysicalSize, m.WAL.Size) + m.WAL.ObsoletePhysicalSize,
		Given: m.WAL.BytesIn + tables.TableBytesIngested,
		Written: m.WAL.BytesWritten + tables.TableBytesIngested + tables.TableBytesFlushed + tables.TableBytesCompacted +
			tables.BlobBytesFlushed + tables.BlobBytesCompacted,
	}
	paged := s.blocks.written.Load()
	u.Bytes, u.Given, u.Written = max(u.Bytes, u.Log)+s.blocks.bytes(), u.Given+paged, u.Written+paged
	if disk, err := s.fs.GetDiskUsage(s.dir); err == nil { // not every file system knows
		u.Free, u.Capacity = disk.AvailBytes, disk.TotalBytes
	}
	return u
}
