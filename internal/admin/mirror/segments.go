package mirror

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/hole"
	"bfsd/internal/base/tree"
	"bfsd/internal/cluster/clusterdir"
)

const (
	segmentSize = 16 << 20 // no record crosses a multiple of it
	openMax     = 32       // segments that are open for reading

	bufferSize = 256 << 10
	// After so many bytes the kernel is told that they are not needed again. It then begins to write
	// them, so the segment's sync hardly waits, and reuses their memory.
	writeAhead = 1 << 20

	// sector is what a torn write may destroy. So appending goes on in a new one after a sync.
	sector = 4096

	readOnly = os.O_RDONLY | syscall.O_NONBLOCK        // a FIFO in a file's place must not block
	noFollow = syscall.O_NOFOLLOW | syscall.O_NONBLOCK // root may write to the mirror of another user
)

// segments is a tree.Log in files that only grow, and go as a whole.
type segments struct {
	dir      string
	reading  map[int64]*os.File // by number
	uncached map[int64]bool

	lengths map[int64]int64 // of the segments, by number: as Open found them, and as changed since
	end     int64
	file    *os.File // of the unsynced records; nil if there are none
	buffer  *bufio.Writer
	written int64 // bytes, since it was opened
}

func newSegments(mirror string) *segments {
	return &segments{dir: filepath.Join(mirror, "nodes"), reading: map[int64]*os.File{}, uncached: map[int64]bool{}}
}

// makeDir makes the directory for the mirror's owner, unless it exists.
func (s *segments) makeDir() error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	dir, err := os.OpenFile(s.dir, noFollow, 0)
	if err != nil {
		return err
	}
	atomicfile.GiveToOwner(dir.Fd(), filepath.Dir(s.dir))
	return dir.Close()
}

func (s *segments) path(number int64) string {
	return filepath.Join(s.dir, fmt.Sprintf("%010x", number))
}

// sizes returns the size of each segment by its number, and their sum. It finds the end, too.
func (s *segments) sizes() (sizes map[int64]int64, total int64, err error) {
	entries, err := os.ReadDir(s.dir)
	sizes = make(map[int64]int64, len(entries))
	for _, e := range entries {
		number, foreign := strconv.ParseInt(e.Name(), 16, 39)
		if foreign != nil || filepath.Base(s.path(number)) != e.Name() {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, 0, err
		}
		sizes[number], total = info.Size(), total+info.Size()
		s.end = max(s.end, number*segmentSize+max(info.Size(), 1)) // so skipTo passes an empty one
	}
	return sizes, total, err
}

// extent describes the start of a log. Appending does not change it, but the loss of a file does.
type extent struct {
	End   int64 `json:"end"`
	Bytes int64 `json:"bytes"` // in the segments, before End
}

func (s *segments) upTo(end int64) extent {
	e := extent{End: end}
	for number, length := range s.lengths {
		e.Bytes += max(0, min(length, end-number*segmentSize))
	}
	return e
}

// has reports whether a record's segment is long enough for it.
func (s *segments) has(r tree.Ref) bool {
	return r.At%segmentSize+int64(r.Len) <= s.lengths[r.At/segmentSize]
}

// spare keeps new records out of the place of a lost one, and out of its segment.
func (s *segments) spare(r tree.Ref) {
	if end := r.At + int64(r.Len); end > s.end {
		s.end = end
		s.skipTo(segmentSize)
	}
}

// ReadAt implements tree.Log for records that are synced.
func (s *segments) ReadAt(b []byte, at int64) (n int, err error) {
	if at < 0 {
		return 0, tree.ErrDamaged
	}
	f, err := s.open(at / segmentSize)
	if err == nil {
		n, err = f.ReadAt(b, at%segmentSize)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) {
		err = fmt.Errorf("%w: %w", tree.ErrDamaged, err)
	}
	return n, err
}

func (s *segments) open(number int64) (f *os.File, err error) {
	if f = s.reading[number]; f != nil {
		return f, nil
	}
	if len(s.reading) == openMax {
		s.closeReading()
	}
	if f, err = os.OpenFile(s.path(number), readOnly, 0); err == nil {
		s.reading[number] = f
	}
	if err == nil && !s.uncached[number] { // or a check would never see the disk
		s.uncached[number] = true
		hole.Uncache(f, 0, segmentSize)
	}
	return f, err
}

func (s *segments) closeReading() {
	for _, f := range s.reading {
		f.Close()
	}
	clear(s.reading)
}

// Append implements tree.Log.
func (s *segments) Append(record []byte) (at int64, err error) {
	if s.file == nil {
		s.skipTo(sector)
	}
	if s.end%segmentSize+int64(len(record)) >= segmentSize {
		if err := s.sync(); err != nil {
			return 0, err
		}
		s.skipTo(segmentSize)
	}
	if s.file == nil {
		if s.file, err = os.OpenFile(s.path(s.end/segmentSize), os.O_WRONLY|os.O_CREATE|noFollow, 0o600); err != nil {
			return 0, err
		}
		atomicfile.GiveToOwner(s.file.Fd(), s.dir)
		s.buffer = bufio.NewWriterSize(io.NewOffsetWriter(s.file, s.end%segmentSize), bufferSize)
	}
	n, err := s.buffer.Write(record)
	at, s.end, s.written = s.end, s.end+int64(n), s.written+int64(n)
	s.lengths[at/segmentSize] = at%segmentSize + int64(n)
	if at/writeAhead != s.end/writeAhead {
		hole.Uncache(s.file, 0, at%segmentSize&^(sector-1)-bufferSize)
	}
	return at, err
}

// skipTo rounds the end up to a multiple. All records must be synced.
func (s *segments) skipTo(unit int64) { s.end = (s.end + unit - 1) / unit * unit }

func (s *segments) sync() error {
	if s.file == nil {
		return nil
	}
	f := s.file
	s.file = nil
	return errors.Join(s.buffer.Flush(), f.Sync(), f.Close(), clusterdir.Sync(s.dir))
}

// cut drops all records from a place on, the last first.
func (s *segments) cut(at int64) error {
	s.close()
	for number := s.end / segmentSize; number > at/segmentSize; number-- {
		if err := s.remove(number); err != nil {
			return err
		}
	}
	last, length := at/segmentSize, at%segmentSize
	s.end = at
	if s.lengths[last] < length { // the last record is lost, and growing the file would hide that
		s.skipTo(segmentSize)
		return nil
	}
	s.lengths[last] = length
	return os.Truncate(s.path(last), length)
}

func (s *segments) remove(number int64) error {
	if err := os.Remove(s.path(number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	delete(s.lengths, number)
	return nil
}

// close may lose the records that are not synced.
func (s *segments) close() {
	if s.closeReading(); s.file != nil {
		s.file.Close()
		s.file = nil
	}
}
