package transport

import (
	"bufio"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// The buffers below TLS. crypto/tls reads and writes one record at a time, and a system call costs as much as encrypting a record.
const (
	readBuffer = 64 << 10
	// writeBuffer takes the records of one part of a frame, and of small frames before it.
	writeBuffer = partMax + 2*recordSize
)

// meteredConn is a link's connection below TLS. It counts bytes, to detect dead links, and moves several records with one system call.
type meteredConn struct {
	net.Conn
	received  *bufio.Reader // nil during the handshake
	in, out   atomic.Uint64
	writes    atomic.Uint64 // records
	foreign   string        // versions offered by the other side if none is ours; set during the handshake
	asksChain bool          // the other side wants no link (chain.go); likewise

	mu        sync.Mutex // the link's reader writes, too: TLS answers some records
	gathering bool
	gathered  []byte
}

// buffer makes reads take several records. Unauthenticated connections get no buffer.
func (m *meteredConn) buffer() { m.received = bufio.NewReaderSize(m.Conn, readBuffer) }

func (m *meteredConn) Read(b []byte) (int, error) {
	from := io.Reader(m.Conn)
	if m.received != nil {
		from = m.received
	}
	n, err := from.Read(b)
	m.in.Add(uint64(n))
	return n, err
}

func (m *meteredConn) Write(record []byte) (int, error) {
	m.writes.Add(1)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.gathering {
		return m.send(record)
	}
	if len(m.gathered)+len(record) > writeBuffer {
		if err := m.flush(); err != nil {
			return 0, err
		}
	}
	if m.gathered == nil {
		m.gathered = make([]byte, 0, writeBuffer)
	}
	m.gathered = append(m.gathered, record...)
	return len(record), nil
}

// gather sends together the records that write makes.
func (m *meteredConn) gather(write func() error) error {
	m.mu.Lock()
	m.gathering = true
	m.mu.Unlock()
	err := write()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.gathering = false
	if err != nil {
		return err
	}
	return m.flush()
}

func (m *meteredConn) flush() error {
	_, err := m.send(m.gathered)
	m.gathered = m.gathered[:0]
	return err
}

func (m *meteredConn) send(b []byte) (int, error) {
	n, err := m.Conn.Write(b)
	m.out.Add(uint64(n))
	return n, err
}
