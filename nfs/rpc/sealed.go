package rpc

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	tlsHeader   = 5
	tlsPlainMax = 16 << 10
	tlsOverhead = tlsHeader + 1 + 16 // of a record of TLS 1.3: also the content's type, and the tag

	// tlsRecordsMax is how many records pass in one direction before the client has to connect again.
	// A key of AES-GCM lasts for 24 million (RFC 8446 §5.5), and Linux's RPC client cannot change keys.
	tlsRecordsMax = 6_000_000
	// sealedMax is the most plain bytes in one write to the socket.
	sealedMax = 16 * tlsPlainMax
	// unsentMax bounds what waits for the socket: those, and the answers to the peer's key updates.
	unsentMax = sealedMax + 4<<10
)

// sealed lies between crypto/tls and the socket, so that conn.nc stays the socket. With a tls.Conn
// there, closing would wait for an alert, a write could not go on after a timeout (slow.go), and the
// kernel's counters would be out of reach (kernel_linux.go). progress.in counts plain bytes, and
// progress.out those on the wire.
type sealed struct {
	net.Conn
	conn    *conn
	tls     *tls.Conn
	shaking bool

	// Only the reading goroutine changes these.
	in     *bufio.Reader
	left   int           // bytes of the current record that tls has not read
	inside int           // at least the plain bytes that tls has read and not returned
	held   atomic.Uint64 // at least those that have left the socket and are not in progress.in
	read   uint64        // records; bytes while shaking

	sending sync.Mutex // held from tls.Write to the socket; guards wrote
	wrote   uint64     // records

	mu     sync.Mutex // guards unsent, to which the reading goroutine adds, too
	unsent *[]byte    // from unsents; nil if empty
}

var (
	plains  = sync.Pool{New: func() any { return new([tlsPlainMax]byte) }}
	unsents = sync.Pool{New: func() any { return new([]byte) }}
)

func newSealed(c *conn, config *tls.Config) *sealed {
	s := &sealed{Conn: c.nc, conn: c, shaking: true}
	s.in = bufio.NewReaderSize(socketReader{s}, tlsPlainMax+tlsOverhead)
	s.tls = tls.Server(s, config)
	return s
}

func (s *sealed) handshake() error {
	if err := s.tls.HandshakeContext(s.conn.ctx); err != nil {
		return err
	}
	s.shaking, s.read, s.inside = false, 0, 0
	s.settle()
	return nil
}

type socketReader struct{ *sealed }

func (r socketReader) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b)
	if n > 0 {
		r.held.Add(uint64(n))
		r.conn.progress.read.Store(time.Now().UnixNano()) // a record may take long on a slow link
	}
	return n, err
}

// Read gives tls one record at a time, so that it hides no bytes from held.
func (s *sealed) Read(b []byte) (int, error) {
	if s.left == 0 {
		if err := s.nextRecord(); err != nil {
			return 0, err
		}
	}
	n, err := s.in.Read(b[:min(len(b), s.left)])
	s.left -= n
	s.inside += n
	return n, err
}

func (s *sealed) nextRecord() error {
	header, err := s.in.Peek(tlsHeader)
	if err != nil {
		return err
	}
	s.left = tlsHeader + int(binary.BigEndian.Uint16(header[3:]))
	s.inside = -tlsOverhead
	if !s.shaking {
		s.count(&s.read)
		return nil
	}
	s.read += uint64(s.left)
	if s.read > handshakeBytes {
		return fmt.Errorf("the client sends more than %d bytes", handshakeBytes)
	}
	return nil
}

func (s *sealed) count(records *uint64) {
	*records++
	if *records == s.conn.srv.tlsRecords {
		s.conn.stop()
	}
}

// open reads plain bytes, and adds them to progress.in.
func (s *sealed) open(b []byte) (int, error) {
	n, err := s.tls.Read(b)
	s.conn.progress.in.Add(uint64(n))
	s.inside -= n
	s.settle()
	return n, err
}

func (s *sealed) settle() { s.held.Store(uint64(s.in.Buffered() + max(0, s.inside))) }

// Write takes what tls sends. After the handshake, that leaves with the next replies.
func (s *sealed) Write(b []byte) (int, error) {
	if s.shaking {
		n, err := s.Conn.Write(b)
		s.conn.progress.out.Add(uint64(n))
		return n, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsent == nil {
		s.unsent = unsents.Get().(*[]byte)
	}
	if len(*s.unsent)+len(b) > unsentMax {
		return 0, errors.New("rpc: the peer changes its keys all the time")
	}
	*s.unsent = append(*s.unsent, b...)
	return len(b), nil
}

// SetWriteDeadline ignores the one that tls sets for close_notify: conn.put has its own.
func (s *sealed) SetWriteDeadline(time.Time) error { return nil }

// seal sends pieces in full records.
func (s *sealed) seal(pieces net.Buffers) error {
	s.sending.Lock()
	defer s.sending.Unlock()
	gathered := plains.Get().(*[tlsPlainMax]byte)
	defer plains.Put(gathered)
	for size := tlsPlainMax; len(pieces) > 0; size += tlsPlainMax {
		plain := pieces[0]
		if len(plain) > tlsPlainMax {
			plain, pieces[0] = plain[:tlsPlainMax], plain[tlsPlainMax:]
		} else {
			n, _ := pieces.Read(gathered[:]) // its only error is the end
			plain = gathered[:n]
		}
		if _, err := s.tls.Write(plain); err != nil {
			return err
		}
		s.count(&s.wrote)
		if size%sealedMax != 0 && len(pieces) > 0 {
			continue
		}
		if err := s.flush(); err != nil {
			return err
		}
	}
	return nil
}

func (s *sealed) flush() error {
	s.mu.Lock()
	unsent := s.unsent
	s.unsent = nil
	s.mu.Unlock()
	if unsent == nil {
		return nil
	}
	err := s.conn.put(&net.Buffers{*unsent})
	*unsent = (*unsent)[:0]
	unsents.Put(unsent)
	return err
}

// notifyClose tells the peer that no reply was cut off.
func (s *sealed) notifyClose() error {
	s.sending.Lock()
	defer s.sending.Unlock()
	if err := s.tls.CloseWrite(); err != nil {
		return err
	}
	return s.flush()
}

// onWire returns at least the bytes that will be sent for a batch.
func (s *sealed) onWire(batch []*reply) uint64 {
	size := 0
	for _, r := range batch {
		size += r.enc.Len()
	}
	size += (size + tlsPlainMax - 1) / tlsPlainMax * tlsOverhead
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsent != nil {
		size += len(*s.unsent)
	}
	return uint64(size)
}
