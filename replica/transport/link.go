package transport

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// link is one authenticated connection to a peer. It has a reader, on the goroutine that made the connection, and a
// writer; the first to fail closes the connection, which ends both.
type link struct {
	peer   *peer
	conn   *tls.Conn
	meter  *meteredConn
	frames *frameReader
	sent   func(frame []byte) // Config.Sent
	serves Endpoint           // as the peer says
	knows  string             // likewise

	complaint Complaint // the peer's

	greeting *atomic.Pointer[[]byte] // the transport's; nil: this peer gets none
	greeted  *[]byte                 // the one that was sent last; the writer owns it

	bulkEnd atomic.Uint64 // meter.out after the last bytes of a bulky frame

	retired atomic.Bool // replaced by a newer link
	busy    atomic.Bool // its reader is not waiting for the peer, but for this process
	closing sync.Once
	closed  chan struct{}
	reason  error // why it was closed; set once, in closing
}

// readersMax bounds the readers of one peer's links: those of the newest link and of the one before it. A closed link
// keeps its reader while the handler blocks, and the peer goes on dialing. Without a bound, each of its links would
// leave a goroutine and a frame behind.
const readersMax = 2

var errReplaced = errors.New("the peer reconnected")

// close ends the link. It detaches the queue first, so that no more frames are taken for a closed connection. It closes
// the connection below TLS, because a final TLS alert could block on a stuck peer.
func (l *link) close(why error) {
	l.closing.Do(func() {
		l.reason = why
		close(l.closed)
		l.peer.queue.detach(l)
		l.meter.Close()
	})
}

// run serves the link until it breaks, or until a newer one has replaced it and both sides have sent all remaining
// frames. It calls begin before it reads, and returns the reason.
func (l *link) run(handler Borrower, begin func()) error {
	var writer sync.WaitGroup
	writer.Go(func() {
		err := l.write()
		if l.retired.Load() && errors.Is(err, errReplaced) && l.conn.CloseWrite() == nil {
			return // the reader continues until the other side has sent everything
		}
		l.close(err)
	})
	l.busy.Store(true)
	begin()
	err := l.read(handler)
	if errors.Is(err, io.EOF) { // the other side has finished sending, but may still read
		l.retired.Store(true)
		l.peer.queue.detach(l)
		_ = l.meter.SetWriteDeadline(time.Now().Add(retiredFor)) // an error means that it is closed already
		writer.Wait()
	}
	l.close(err)
	writer.Wait()
	return l.reason
}

func (l *link) read(handler Borrower) error {
	select {
	case l.peer.readers <- struct{}{}:
		defer func() { <-l.peer.readers }()
	case <-l.closed:
		return l.reason
	}
	for {
		l.busy.Store(false)
		frame, err := l.frames.next()
		if err != nil {
			return fmt.Errorf("reading: %w", err)
		}
		if len(frame) == 0 {
			continue // a keep-alive
		}
		l.peer.received(frame)
		l.busy.Store(true)
		handler(l.peer.principal, frame, l.frames.taken())
	}
}

// write drains the peer's queue into as few TLS records as possible. Its buffer holds one record, so most bytes of a large frame pass it by.
//
// Writing on the sender's goroutine when the queue is empty brings nothing (e2e.BenchmarkCalls).
func (l *link) write() error {
	w := bufio.NewWriterSize(l.conn, recordSize)
	most := partMax
	if spoken(l.conn) < partsVersion {
		most = math.MaxInt32
	}
	if err := l.greet(w); err != nil {
		return fmt.Errorf("writing: %w", err)
	}
	var frames [][]byte
	for {
		var p part
		var ok bool
		if frames, p, ok = l.peer.queue.take(l, frames, most); !ok {
			return errReplaced // or closed, with its reason already set
		}
		err := l.greet(w)
		switch {
		case err != nil:
		case p.frame == nil && !slices.ContainsFunc(frames, isBulky):
			err = writeAll(w, frames, p)
		default:
			err = l.meter.gather(func() error { return writeAll(w, frames, p) })
			l.bulkEnd.Store(l.meter.out.Load())
		}
		if p.frame != nil && p.isLast() {
			frames = append(frames, p.frame)
		}
		l.peer.queue.release(frames...)
		if err != nil {
			p.in.Release()
			l.peer.framesLost.Add(uint64(len(frames)))
			return fmt.Errorf("writing: %w", err)
		}
		for _, frame := range frames {
			if isPadding(frame) {
				continue
			}
			l.peer.sent(frame)
			if l.sent != nil && len(frame) > 0 {
				l.sent(frame)
			}
		}
		p.in.Release()
		clear(frames)
	}
}

func writeAll(w *bufio.Writer, frames [][]byte, p part) error {
	for _, frame := range frames {
		if err := writeFrame(w, frame); err != nil {
			return err
		}
	}
	if p.frame != nil {
		if err := writePart(w, p); err != nil {
			return err
		}
	}
	return w.Flush()
}
