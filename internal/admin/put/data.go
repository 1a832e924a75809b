package put

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/billyfs"
)

func wholePages(size uint64) uint64 { return (size + fsop.PageSize - 1) &^ (fsop.PageSize - 1) }

var (
	zeros   [fsop.PageSize]byte
	buffers = sync.Pool{New: func() any { return new([fsop.IOMax]byte) }}
)

// eachChunk reads a file in order, and calls use concurrently for its chunks, which begin at pages.
// next returns the first offset of interest from an offset on.
func (r *run) eachChunk(s *source, next func(uint64) uint64, use func(offset uint64, data []byte) error) error {
	if err := s.openData(); err != nil {
		return err
	}
	uses, ctx := errgroup.WithContext(r.ctx)
	for offset := next(0); offset < s.Size; {
		start := offset &^ (fsop.PageSize - 1)
		size := s.chunkEnd(offset) - start
		if err := r.bytes.Acquire(ctx, int64(size)); err != nil {
			return cmp.Or(uses.Wait(), err)
		}
		data, free := buffer(size)
		err := s.read(data, start)
		uses.Go(func() error {
			defer r.bytes.Release(int64(size))
			defer free()
			if err != nil {
				return err
			}
			return use(start, data)
		})
		r.advance(s, size)
		offset = next(start + size)
	}
	err := uses.Wait()
	return cmp.Or(s.unchanged(), err)
}

// holeLeast is the size from which a hole costs more to read than to skip.
const holeLeast = 128 << 10

// chunkEnd returns where the chunk with an offset ends: at the next large hole, or when it is full.
func (s *source) chunkEnd(offset uint64) uint64 {
	limit := min(s.Size, offset&^(fsop.PageSize-1)+fsop.IOMax)
	for {
		end := s.nextHole(offset)
		if end >= limit {
			return limit
		}
		offset = s.nextData(end)
		if offset >= min(limit, end+holeLeast) {
			return end
		}
	}
}

func buffer(size uint64) (data []byte, free func()) {
	if size < fsop.IOMax {
		return make([]byte, size), func() {}
	}
	whole := buffers.Get().(*[fsop.IOMax]byte)
	return whole[:], func() { buffers.Put(whole) }
}

// writeData fills an empty file. Pages of zeros become holes, because NFS 3 does not show those.
func (r *run) writeData(s *source, h fsop.Handle) error {
	return r.eachChunk(s, s.nextData, func(offset uint64, data []byte) error {
		for len(data) > 0 {
			start := span(data, true)
			end := start + span(data[start:], false)
			if start == end {
				break
			}
			if err := r.do(&fsop.Write{Object: h, Offset: offset + start, Data: data[start:end]}); err != nil {
				return err
			}
			r.Changed.add(0, end-start)
			offset, data = offset+end, data[end:]
		}
		return nil
	})
}

// span returns the length of the first pages that are all zeros, or that are not.
func span(data []byte, zero bool) (length uint64) {
	for page := range slices.Chunk(data, fsop.PageSize) {
		if bytes.Equal(page, zeros[:len(page)]) != zero {
			break
		}
		length += uint64(len(page))
	}
	return length
}

// sameData compares two files of one size, and skips the holes that both have.
func (r *run) sameData(s *source, h fsop.Handle) (bool, error) {
	next := func(offset uint64) uint64 {
		ours := s.nextData(offset)
		if ours == offset {
			return ours
		}
		theirs, err := billyfs.Call[*fsop.SeekResult](r.call, &fsop.Seek{Object: h, Offset: offset})
		switch {
		case err == nil:
			return min(ours, theirs.Offset)
		case theirs != nil && theirs.Status == fsop.ENXIO:
			return ours
		}
		return offset // the read names the error
	}
	var differs atomic.Bool
	err := r.eachChunk(s, next, func(offset uint64, data []byte) error {
		got, err := billyfs.Call[*fsop.ReadResult](r.call, &fsop.Read{Object: h, Offset: offset, Count: uint32(len(data))})
		if err == nil && !bytes.Equal(got.Data, data) {
			differs.Store(true)
		}
		return err
	})
	return !differs.Load(), err
}
