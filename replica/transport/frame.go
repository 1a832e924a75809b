package transport

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"bfsd/internal/base/buffer"
)

// A frame on a link is its length (4 bytes, big-endian) and its bytes. A frame of length zero is a keep-alive, which
// handlers do not see.
//
// From version partsVersion on, a frame of more than partMax bytes travels in parts, so that others can overtake it. The highest bit of a
// length marks a part, and the first part begins with the length of the whole frame.
const (
	headerSize   = 4
	partMark     = 1 << 31
	partsVersion = 5

	// partMax makes a part fill four TLS records: half a millisecond on a gigabit link.
	partMax = 4*recordSize - 2*headerSize
)

// padding is queued like a frame, but consists of the headers of keep-alives, which the peer skips.
var padding = make([]byte, partMax)

func isPadding(frame []byte) bool { return len(frame) > 0 && &frame[0] == &padding[0] }

// frameBuffer holds many small frames. It is shorter than a TLS record, so most bytes of a large frame pass it by.
const frameBuffer = 4 << 10

// frameReader splits a link's bytes into frames.
type frameReader struct {
	r     *bufio.Reader
	max   int
	whole []byte // the frame whose parts are arriving; nil: none
	got   int    // bytes of it
	count atomic.Uint64

	lends bool           // frames that come in parts get a buffer
	in    *buffer.Buffer // of whole

	arriving func(earlier, bytes, size int) // see Config.Arriving
	midway   atomic.Bool                    // whole != nil, for other goroutines
}

func newFrameReader(r io.Reader, maxFrame int) *frameReader {
	return &frameReader{r: bufio.NewReaderSize(r, frameBuffer), max: maxFrame}
}

// next returns the next frame, empty for a keep-alive. The caller may keep it. The error is io.EOF only between frames and parts.
func (f *frameReader) next() ([]byte, error) {
	for {
		header, err := f.r.Peek(headerSize)
		if err != nil {
			if err == io.EOF && len(header) > 0 {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		size := binary.BigEndian.Uint32(header)
		if _, err := f.r.Discard(headerSize); err != nil {
			return nil, err
		}
		f.count.Add(1)
		if size&partMark == 0 {
			return f.read(size)
		}
		if frame, err := f.readPart(size &^ partMark); frame != nil || err != nil {
			return frame, err
		}
	}
}

func (f *frameReader) read(size uint32) ([]byte, error) {
	if int64(size) > int64(f.max) {
		return nil, fmt.Errorf("a frame of %d bytes exceeds %d", size, f.max)
	}
	frame := make([]byte, size)
	return frame, f.fill(frame, 0, len(frame))
}

// readPart returns a frame with its last part, and nil before.
func (f *frameReader) readPart(size uint32) ([]byte, error) {
	if f.whole == nil {
		if size <= headerSize {
			return nil, errors.New("the first part of a frame is empty")
		}
		var total [headerSize]byte
		if err := f.fill(total[:], 0, headerSize); err != nil {
			return nil, err
		}
		n := binary.BigEndian.Uint32(total[:])
		if int64(n) > int64(f.max) {
			return nil, fmt.Errorf("a frame of %d bytes exceeds %d", n, f.max)
		}
		if f.lends {
			f.whole, f.in = buffer.Make(int(n))
		} else {
			f.whole = make([]byte, n)
		}
		f.got, size = 0, size-headerSize
		f.midway.Store(true)
	}
	if size == 0 || int64(size) > int64(len(f.whole)-f.got) {
		return nil, fmt.Errorf("a part of %d bytes, when a frame lacks %d", size, len(f.whole)-f.got)
	}
	if err := f.fill(f.whole, f.got, f.got+int(size)); err != nil {
		return nil, err
	}
	if f.got += int(size); f.got < len(f.whole) {
		return nil, nil
	}
	frame := f.whole
	f.whole = nil
	f.midway.Store(false)
	return frame, nil
}

// taken returns the hold on the buffer of the frame that next has just returned; nil if it has none.
func (f *frameReader) taken() (in *buffer.Buffer) {
	if f.whole == nil {
		in, f.in = f.in, nil
	}
	return in
}

// fill reads bytes of a frame.
func (f *frameReader) fill(frame []byte, from, to int) error {
	for from < to {
		n, err := io.ReadAtLeast(f.r, frame[from:to], 1)
		if err == io.EOF {
			return io.ErrUnexpectedEOF
		} else if err != nil {
			return err
		}
		if f.arriving != nil && len(frame) > recordSize {
			f.arriving(from, n, len(frame))
		}
		from += n
	}
	return nil
}

// writeFrame appends a frame to a link's buffer, which is written out as it fills.
func writeFrame(w *bufio.Writer, frame []byte) error {
	if isPadding(frame) {
		_, err := w.Write(frame)
		return err
	}
	return writePart(w, part{frame: frame, to: len(frame)})
}

// writePart appends a part of a frame, or the whole.
func writePart(w *bufio.Writer, p part) error {
	size := uint32(p.to - p.from)
	header := w.AvailableBuffer()
	switch {
	case p.from == 0 && p.isLast():
		header = binary.BigEndian.AppendUint32(header, size)
	case p.from == 0:
		header = binary.BigEndian.AppendUint32(header, partMark|(headerSize+size))
		header = binary.BigEndian.AppendUint32(header, uint32(len(p.frame)))
	default:
		header = binary.BigEndian.AppendUint32(header, partMark|size)
	}
	if _, err := w.Write(header); err != nil {
		return err
	}
	_, err := w.Write(p.frame[p.from:p.to])
	return err
}
