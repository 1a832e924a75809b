package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"bfsd/internal/base/hole"
	"bfsd/replica/wire"
)

// Whole pages lie in the blocks of one file, and the database has only their places. A page is written there when its request is logged, and a
// checkpoint takes the block over (logblocks.go, places.go). A block is synced before anything that names it, and is never changed while
// something does (space.go). Every read is compared with the checksum in its place.
//
// Earlier releases know no blocks, and keep all pages in the database. So a store begins to use blocks when it can no longer go back to them
// (Require). Pages that the database has by then stay there until they change.

const (
	blocksName = "blocks"
	blockSize  = wire.PageSize
	placeLen   = 8 + 4
)

// place says where a page lies.
type place struct {
	block uint64
	sum   uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func sumOf(page []byte) uint32 { return crc32.Checksum(page, castagnoli) }

func (p place) append(b []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, p.block), p.sum)
}

func parsePlace(b []byte) (p place, ok bool) {
	if len(b) != placeLen {
		return p, false
	}
	p = place{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:])}
	return p, p.block < chunksMax*chunkBlocks
}

// blockError says that a block cannot be read as it was written.
type blockError struct {
	key   []byte // of its page; nil for one of the log
	block uint64
	err   error
}

func (e *blockError) Error() string {
	return fmt.Sprintf("block %d of the file %s: %v", e.block, blocksName, e.err)
}

func (e *blockError) Unwrap() error { return e.err }

var errChanged = errors.New("it has other bytes than were written")

// blocks is the file, and what is free in it.
type blocks struct {
	space
	log     blockLog
	salvage salvage
	faults  *faults
	path    string
	cut     bool // at Open the file ended before a block of the checkpoint, so a start must not take the pages for granted

	// Linux reports a failed write once to each open file. If the log and a checkpoint synced the same
	// one, either could take the other's error, and the other would count lost pages as durable.
	file    vfs.File // set before on
	logFile vfs.File // the same file, only for the log's syncs; nil if the store is read-only
	on      atomic.Bool
	written atomic.Uint64 // bytes

	rested time.Time // no blocks should go back to the host before; for the goroutine that writes checkpoints
}

// openBlocks opens or creates the file, and reads which blocks the checkpoint has.
func (s *Store) openBlocks(readOnly bool) (err error) {
	b := &s.blocks
	b.faults, b.path = s.faults, s.fs.PathJoin(s.dir, blocksName)
	var stored bitmap
	if err := s.scan(prefixBitmap, "which blocks are in use", func(key, value []byte) error {
		if !stored.decodeChunk(key, value) {
			return s.unreadable(fmt.Errorf("reading which blocks are in use: an entry %x of %d bytes", key, len(value)))
		}
		return nil
	}); err != nil {
		return err
	}
	b.commit(stored)
	var size int64
	if readOnly {
		if b.file, err = s.fs.Open(b.path); errors.Is(err, os.ErrNotExist) {
			b.file, err = vfs.NewMemFile(nil), nil
		}
	} else if b.file, err = s.fs.OpenReadWrite(b.path, vfs.WriteCategoryUnspecified); err == nil {
		hole.WriteInPlace(b.file)
		err = syncDir(s.fs, s.dir)
	}
	if err == nil && !readOnly {
		b.logFile, err = s.fs.OpenReadWrite(b.path, vfs.WriteCategoryUnspecified)
	}
	if err == nil {
		size, err = b.size()
	}
	if err != nil {
		return s.found.unread(fmt.Errorf("opening the file %s: %w", blocksName, err))
	}
	b.cut = uint64(size) < stored.end()*blockSize
	b.back((uint64(size) + blockSize - 1) / blockSize)
	b.on.Store(true)
	b.setReach(b.bytes() / blockSize)
	return nil
}

func (b *blocks) size() (int64, error) {
	info, err := b.file.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// runs iterates over the runs of places whose blocks follow each other, by their indexes.
func runs(places []place) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from, to := 0, 1; from < len(places); to++ {
			if to == len(places) || places[to].block != places[to-1].block+1 {
				if !yield(from, to) {
					return
				}
				from = to
			}
		}
	}
}

// write writes pages to their places. A failure ends the replica, like one of the log.
func (b *blocks) write(places []place, pages []byte) error {
	b.written.Add(uint64(len(pages)))
	for from, to := range runs(places) {
		if _, err := b.file.WriteAt(pages[from*blockSize:to*blockSize], int64(places[from].block*blockSize)); err != nil {
			return b.vital(err)
		}
	}
	return nil
}

// sync is for checkpoints and repairs, of which one runs at a time.
func (b *blocks) sync() error { return b.vital(b.file.SyncData()) }

func (b *blocks) syncLog() error { return b.vital(b.logFile.SyncData()) }

// uncache drops the kernel's copy of synced pages. They would displace what is read, and the next write is faster with the memory of this one.
func (b *blocks) uncache(places []place) {
	for from, to := range runs(places) {
		hole.Uncache(b.file, int64(places[from].block*blockSize), int64((to-from)*blockSize))
	}
}

func (b *blocks) vital(err error) error {
	if err != nil {
		b.faults.write(err)
	}
	return err
}

// read fills pages from their places. It returns how many are good before the first bad one, and why that is bad.
func (b *blocks) read(places []place, pages []byte) (good int, bad *blockError) {
	for from, to := range runs(places) { // random writes scatter a file, and the disk should work on all its pieces at once
		if to-from < len(places) {
			// Only advice. On Linux even a success is an error, Errno(0).
			_ = b.file.Prefetch(int64(places[from].block*blockSize), int64((to-from)*blockSize))
		}
	}
	for from, to := range runs(places) {
		n, err := b.file.ReadAt(pages[from*blockSize:to*blockSize], int64(places[from].block*blockSize))
		for i := from; i < to; i++ {
			switch {
			case err != nil && !errors.Is(err, io.EOF) && to-from > 1: // one bad sector fails the whole read
				if _, bad := b.read(places[i:i+1], pages[i*blockSize:]); bad != nil {
					return i, bad
				}
			case err != nil && (i-from+1)*blockSize > n:
				return i, &blockError{block: places[i].block, err: err}
			case sumOf(pages[i*blockSize:][:blockSize]) != places[i].sum:
				return i, &blockError{block: places[i].block, err: errChanged}
			}
		}
	}
	return len(places), nil
}

// A disk that discards freed blocks delays syncs meanwhile, and all replicas free the same blocks at
// the same checkpoint. So the store rests after each trim, and frees about 1 GiB or 4,000 holes a second.
const (
	blockRest = 4 * time.Microsecond
	holeRest  = 250 * time.Microsecond
)

// trim gives some free blocks back to the host, where its file system can take them, and reports whether there are more. No checkpoint or repair may
// be in progress.
func (b *blocks) trim() (more bool) {
	if !b.on.Load() {
		return false
	}
	list, more := b.surplus()
	var rest time.Duration
	for _, e := range list {
		hole.Punch(b.file, int64(e.first*blockSize), int64(e.count*blockSize))
		rest += holeRest + time.Duration(e.count)*blockRest
	}
	b.rested = time.Now().Add(rest)
	b.commit(b.checkpoint())
	b.setReach(b.bytes() / blockSize)
	return more
}

// bytes returns how much of the disk the file takes.
func (b *blocks) bytes() uint64 {
	if !b.on.Load() {
		return 0
	}
	var stat unix.Stat_t
	if fd := b.file.Fd(); fd != vfs.InvalidFd && unix.Fstat(int(fd), &stat) == nil {
		return uint64(stat.Blocks) * 512
	}
	size, _ := b.size() // a file in memory
	return uint64(size)
}

func (b *blocks) close() (err error) {
	for _, f := range []vfs.File{b.file, b.logFile} {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}
