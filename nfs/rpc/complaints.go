package rpc

import (
	"log/slog"
	"sync"
	"time"
)

// complaintInterval is the least time between log lines that peers can cause at will, so that a hostile one cannot fill the disk.
const complaintInterval = time.Second

// complaints logs misbehaviour of peers at a limited rate and counts the omitted lines.
type complaints struct {
	mu      sync.Mutex
	last    time.Time
	omitted int
}

func (c *complaints) warn(log *slog.Logger, msg string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.last.IsZero() && time.Since(c.last) < complaintInterval {
		c.omitted++
		return
	}
	c.last = time.Now()
	if c.omitted > 0 {
		args = append(args, "omitted_before", c.omitted)
	}
	c.omitted = 0
	log.Warn(msg, args...)
}
