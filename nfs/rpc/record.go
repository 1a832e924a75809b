package rpc

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"bfsd/nfs/internal/bufpool"
)

// Record marking (RFC 5531 §11): a record is a sequence of fragments. Each has a 4-byte header: the top bit marks the last
// fragment, the other bits are its length.
const (
	lastFragment = 1 << 31
	headerLen    = 4

	// fragmentsMax bounds the fragments of a record, so that empty ones cannot keep a reader busy for ever. Known clients send
	// one; 4096 allow the largest record in pieces of 300 bytes.
	fragmentsMax = 4096

	// readAhead is the size of the read buffer, in bytes: about a hundred small calls. Larger records bypass it.
	readAhead = 16 << 10

	// onTrust is how many bytes are allocated on the word of a fragment header alone. More is allocated as data arrives, up to
	// trustGrows times as much, so a peer cannot tie up a megabyte by announcing it.
	onTrust    = 128 << 10
	trustGrows = 8
)

// Errors for streams that are not valid records.
var (
	errRecordTooLong    = errors.New("rpc: record exceeds the limit")
	errTooManyFragments = errors.New("rpc: too many fragments in a record")
)

// recordReader reassembles records.
type recordReader struct {
	r     *bufio.Reader
	pool  *bufpool.Pool
	limit int // greatest length of a record, in bytes
	// reserve is called before each fragment is read, with the bytes that have arrived, the fragment's length, and whether it is the
	// last one. It may block or refuse.
	reserve func(have, n int, last bool) error

	mark [headerLen]byte // buffer of header
}

func newRecordReader(r io.Reader, pool *bufpool.Pool, limit int, reserve func(have, n int, last bool) error) *recordReader {
	return &recordReader{r: bufio.NewReaderSize(r, readAhead), pool: pool, limit: limit, reserve: reserve}
}

// buffered reports whether the next record has arrived completely.
func (r *recordReader) buffered() bool {
	if r.r.Buffered() < headerLen {
		return false
	}
	h, err := r.r.Peek(headerLen)
	if err != nil {
		return false
	}
	v := binary.BigEndian.Uint32(h)
	return v&lastFragment != 0 && int(v&^lastFragment) <= r.r.Buffered()-headerLen
}

// next reads a record. The error is io.EOF only if the stream ends between records. The caller owns the buffer.
func (r *recordReader) next() (*bufpool.Buffer, error) {
	var record *bufpool.Buffer
	for i := range fragmentsMax {
		n, last, err := r.header()
		if err == nil {
			record, err = r.fragment(record, n, last)
		}
		if err != nil {
			r.pool.Put(record)
			if i > 0 && errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		if last {
			return record, nil
		}
	}
	r.pool.Put(record)
	return nil, errTooManyFragments
}

func (r *recordReader) header() (n int, last bool, err error) {
	if _, err := io.ReadFull(r.r, r.mark[:]); err != nil {
		return 0, false, err
	}
	v := binary.BigEndian.Uint32(r.mark[:])
	return int(v &^ lastFragment), v&lastFragment != 0, nil
}

// fragment reads a fragment of n bytes and appends it to record, which may be nil.
func (r *recordReader) fragment(record *bufpool.Buffer, n int, last bool) (*bufpool.Buffer, error) {
	have := 0
	if record != nil {
		have = len(record.B)
	}
	if n > r.limit-have {
		return record, fmt.Errorf("%w: %d bytes announced, %d read, at most %d", errRecordTooLong, n, have, r.limit)
	}
	if err := r.reserve(have, n, last); err != nil {
		return record, err
	}
	for want := have + n; ; {
		step := max(onTrust, trustGrows*have)
		if record != nil {
			step = max(step, cap(record.B))
		}
		step = min(step, want)
		record = r.grow(record, step)
		if _, err := io.ReadFull(r.r, record.B[have:]); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return record, err
		}
		if have = step; have == want {
			return record, nil
		}
	}
}

// grow extends the record to n bytes.
func (r *recordReader) grow(record *bufpool.Buffer, n int) *bufpool.Buffer {
	if record == nil {
		record = r.pool.Get(n)
	}
	if n > cap(record.B) {
		larger := r.pool.Get(n)
		larger.B = append(larger.B, record.B...)
		r.pool.Put(record)
		record = larger
	}
	record.B = record.B[:n]
	return record
}
