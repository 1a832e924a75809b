package rpc

import (
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"bfsd/nfs/internal/bufpool"
	"bfsd/nfs/xdr"
)

const (
	// replyRoom is the initial size of a reply buffer, in bytes: enough for attributes and handles. Data is referenced.
	replyRoom = 512
	// batchMax bounds the bytes of replies in one write, unless a single reply is longer. A slow peer must accept that much
	// within Limits.Write.
	batchMax = 1 << 20
)

// reply is a reply record: the record mark, the reply header, the results.
type reply struct {
	enc  xdr.Encoder
	room *bufpool.Buffer
	cost grant // released after the reply is sent

	opens bool // reply to the first call of the connection
}

// newReply returns a reply with room for the record mark.
func (s *Server) newReply() *reply {
	r, ok := s.replies.Get().(*reply)
	if !ok {
		r = &reply{}
	}
	r.room, r.opens = s.pool.Get(replyRoom), false
	r.enc.Reset(append(r.room.B, 0, 0, 0, 0))
	return r
}

func (s *Server) freeReply(r *reply) {
	s.pool.Put(r.room)
	r.room = nil
	r.enc.Reset(nil)
	s.replies.Put(r)
}

// send queues a finished reply. If nobody is writing, the caller writes until the queue is empty, and takes along replies that
// finish meanwhile. So a lone reply needs no hand-over to another goroutine, and a burst needs few system calls.
func (c *conn) send(r *reply) {
	r.enc.PutUint32(0, lastFragment|uint32(r.enc.Len()-headerLen))
	c.mu.Lock()
	c.out = append(c.out, r)
	if c.writing {
		c.mu.Unlock()
		return
	}
	c.writing = true
	for len(c.out) > 0 {
		batch := c.takeLocked()
		end := c.progress.out.Load()
		for _, r := range batch { // set this before writing: the peer's next call may be read before this goroutine continues
			if end += uint64(r.enc.Len()); r.opens {
				c.origins.replied = end
				if c.sealed != nil {
					c.origins.replied = c.progress.out.Load() + c.sealed.onWire(batch)
				}
			}
		}
		dead := c.dead
		c.mu.Unlock()
		if !dead {
			c.write(batch)
		}
		c.mu.Lock()
		for _, r := range batch {
			c.releaseLocked(r.cost)
			c.srv.freeReply(r)
		}
		clear(batch)
	}
	c.writing = false
	c.mu.Unlock()
}

// takeLocked moves the next batch of replies out of the queue.
func (c *conn) takeLocked() []*reply {
	n, size := 0, 0
	for n < len(c.out) && (n == 0 || size+c.out[n].enc.Len() <= batchMax) {
		size += c.out[n].enc.Len()
		n++
	}
	c.batch = append(c.batch[:0], c.out[:n]...)
	c.out = slices.Delete(c.out, 0, n)
	return c.batch
}

// write sends a batch and closes the connection on failure.
func (c *conn) write(batch []*reply) {
	c.pieces = c.pieces[:0]
	for _, r := range batch {
		c.pieces = r.enc.Pieces(c.pieces)
	}
	var err error
	if c.sealed != nil {
		err = c.sealed.seal(c.pieces)
	} else {
		c.unsent = c.pieces
		err = c.put(&c.unsent)
	}
	if err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.srv.count(EventSlowReader)
		}
		c.srv.log.Debug("closed a connection: cannot write a reply", "peer", c.nc.RemoteAddr(), "err", err)
		c.kill()
	}
	clear(c.pieces)
}

// put writes to the socket, and consumes bufs.
func (c *conn) put(bufs *net.Buffers) error {
	for {
		now := time.Now()
		if err := c.nc.SetWriteDeadline(now.Add(c.srv.limits.Write)); err != nil {
			return err
		}
		c.progress.sent(now)
		n, err := bufs.WriteTo(c.nc)
		c.progress.out.Add(uint64(n))
		c.progress.sent(time.Now())
		if !errors.Is(err, os.ErrDeadlineExceeded) || !c.srv.patient(uint64(n)) {
			return err
		}
	}
}
