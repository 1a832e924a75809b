package world

import (
	"flag"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

var showTrace = flag.Bool("world.trace", false, "log the events of worlds that pass, too")

// text collects lines from any goroutine.
type text struct {
	mu    sync.Mutex
	lines strings.Builder
}

func (t *text) add(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines.WriteString(line + "\n")
}

func (t *text) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lines.String()
}

// trace has a world's events and the logs of its members.
type trace struct {
	text
	began time.Time
}

// Tracef adds an event to the trace, which a failed test prints. Any goroutine may call it.
func (w *World) Tracef(format string, args ...any) {
	w.trace.add(fmt.Sprintf("%.3f %s", time.Since(w.trace.began).Seconds(), fmt.Sprintf(format, args...)))
}

// lineWriter gets each record of a log.
type lineWriter func(line string)

func (w lineWriter) Write(b []byte) (int, error) {
	_, line, _ := strings.Cut(strings.TrimSpace(string(b)), " ") // without its time
	w(line)
	return len(b), nil
}

func newLogger(w lineWriter) *slog.Logger { return slog.New(slog.NewTextHandler(w, nil)) }
