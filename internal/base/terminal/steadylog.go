package terminal

import (
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"
)

// SteadyLog forwards a server's output without ever blocking or failing it: the reader of its log
// may hang, or the disk be full. Messages that do not fit into the queue are dropped and counted.
// The others keep their order. Any goroutine may write.
type SteadyLog struct {
	out   io.Writer
	queue chan logged
	lost  atomic.Uint64 // messages dropped since the last report of it
}

// logged is a message, or a waiter whose channel, written, is closed when all earlier messages are
// written.
type logged struct {
	message []byte
	written chan struct{}
}

const (
	steadyLogQueue = 1024                   // messages
	steadyLogGrace = 500 * time.Millisecond // to write the remaining messages when the process ends
)

// NewSteadyLog starts the goroutine that writes to out. It runs as long as the process.
func NewSteadyLog(out io.Writer) *SteadyLog {
	l := &SteadyLog{out: out, queue: make(chan logged, steadyLogQueue)}
	go l.run()
	return l
}

// Write never fails and never blocks.
func (l *SteadyLog) Write(p []byte) (int, error) {
	select {
	case l.queue <- logged{message: slices.Clone(p)}:
	default:
		l.lost.Add(1)
	}
	return len(p), nil
}

func (l *SteadyLog) run() {
	for next := range l.queue {
		if n := l.lost.Swap(0); n > 0 {
			_, _ = fmt.Fprintf(l.out, "bfsd: dropped %s here: the log was not read fast enough\n", Count(n, "message"))
		}
		if next.written != nil {
			close(next.written)
			continue
		}
		_, _ = l.out.Write(next.message) // an error could not be reported anywhere
	}
}

// Flush returns when everything is written, or after steadyLogGrace, so that a process without a
// reader can end.
func (l *SteadyLog) Flush() {
	over := time.After(steadyLogGrace)
	written := make(chan struct{})
	select {
	case l.queue <- logged{written: written}:
	case <-over:
		return
	}
	select {
	case <-written:
	case <-over:
	}
}
