package transport

import (
	"bufio"
	"bytes"
)

// greetingSince is the first version whose links carry a greeting.
const greetingSince = 10

// Greet sets the frame with which each link to one of Config.Greeted begins. Present links send it
// ahead of all frames that are queued from now on. Unlike those, it is never dropped.
func (t *Transport) Greet(frame []byte) {
	if t.cfg.Greeted == nil {
		return
	}
	if old := t.greeting.Load(); old != nil && bytes.Equal(*old, frame) {
		return
	}
	t.greeting.Store(&frame)
	for _, p := range t.roster.Load().order {
		if l := p.current(); l != nil && l.greeting != nil {
			p.queue.push(nil) // a keep-alive wakes the writer
		}
	}
}

// greet sends the greeting, unless this link has. Only its writer calls it.
func (l *link) greet(w *bufio.Writer) error {
	if l.greeting == nil {
		return nil
	}
	frame := l.greeting.Load()
	if frame == l.greeted {
		return nil
	}
	l.greeted = frame
	return writeAll(w, [][]byte{*frame}, part{})
}
