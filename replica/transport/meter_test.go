package transport

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"testing"
)

// recordingConn keeps what each system call would have written.
type recordingConn struct {
	net.Conn
	calls [][]byte
	err   error
}

func (c *recordingConn) Write(b []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	c.calls = append(c.calls, slices.Clone(b))
	return len(b), nil
}

func TestGatheredRecordsLeaveTogether(t *testing.T) {
	for records, wantCalls := range map[int]int{1: 1, 5: 1, 6: 2, 64: 13} {
		conn := &recordingConn{}
		m := &meteredConn{Conn: conn}
		var want []byte
		write := func() error {
			record := bytes.Repeat([]byte{byte(len(want) / recordSize)}, recordSize)
			want = append(want, record...)
			_, err := m.Write(record)
			return err
		}
		err := m.gather(func() (err error) {
			for range records {
				err = errors.Join(err, write())
			}
			return err
		})
		if err != nil || len(conn.calls) != wantCalls || cap(m.gathered) > writeBuffer {
			t.Errorf("%d records took %d calls and a buffer of %d bytes, want %d calls: %v", records, len(conn.calls), cap(m.gathered), wantCalls, err)
		}
		if err := write(); err != nil || !bytes.Equal(bytes.Join(conn.calls, nil), want) {
			t.Errorf("%d records and a single one did not all leave in order: %v", records, err)
		}
		// Keys are renewed by the number of records, and the progress of a request is that of its bytes.
		if got, out := m.writes.Load(), m.out.Load(); got != uint64(records+1) || out != uint64(len(want)) {
			t.Errorf("counted %d records and %d bytes, want %d and %d", got, out, records+1, len(want))
		}
	}
}

func TestGatheringReportsABrokenConnection(t *testing.T) {
	m := &meteredConn{Conn: &recordingConn{err: net.ErrClosed}}
	err := m.gather(func() error {
		_, err := m.Write([]byte("record"))
		return err
	})
	if !errors.Is(err, net.ErrClosed) || m.out.Load() != 0 {
		t.Errorf("got %v, and %d bytes count as sent", err, m.out.Load())
	}
}
