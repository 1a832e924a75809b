package world

import (
	"flag"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"bfsd/internal/test/kit"
)

var showTrace = flag.Bool("world.trace", false, "log the events of worlds that pass, too")

// trace has a world's events and the logs of its members.
type trace struct {
	kit.Buffer
	began time.Time
}

// Tracef adds an event to the trace, which a failed test prints. Any goroutine may call it.
func (w *World) Tracef(format string, args ...any) {
	fmt.Fprintf(&w.trace, "%.3f %s\n", time.Since(w.trace.began).Seconds(), fmt.Sprintf(format, args...))
}

// lineWriter gets each record of a log.
type lineWriter func(line string)

func (w lineWriter) Write(b []byte) (int, error) {
	_, line, _ := strings.Cut(strings.TrimSpace(string(b)), " ") // without its time
	w(line)
	return len(b), nil
}

func newLogger(w lineWriter) *slog.Logger { return slog.New(slog.NewTextHandler(w, nil)) }
