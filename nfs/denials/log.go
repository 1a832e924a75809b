// Package denials logs and counts the refusals of a front end that a client's user cannot explain,
// such as those by an export's rules. It does not decide what is refused. Start at Log.Report.
package denials

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Clients cause denials at will, so the lines and the memory of one interval are bounded.
const (
	interval     = 10 * time.Minute
	linesMax     = 256
	hostLinesMax = 8   // for each reason, so that one host cannot hide the others
	textMax      = 512 // bytes of a text that a client may have chosen
)

// Denial is one refusal. The log has equal ones once in an interval.
type Denial struct {
	Reason Reason
	Host   string // the address that the front end sees, or the name in the host's certificate
	Path   string // "": unknown
	Why    string // a sentence for the operator
	Cure   string // the command that would admit the host; "": unknown
}

// Log is a rate-limited log of denials. It is safe for concurrent use.
type Log struct {
	out    *slog.Logger
	counts [ReasonEnd]atomic.Uint64

	mu      sync.Mutex
	since   time.Time // the start of the current interval
	logged  []Denial  // in this interval; at most linesMax
	omitted int       // denials since the last line
}

// New returns a Log that writes to out. The parts of a front end share one, and so its rate limit and its counters.
func New(out *slog.Logger) *Log { return &Log{out: out} }

// Report counts a denial, and logs it unless the rate limit forbids that. Only a line allocates.
func (l *Log) Report(d Denial) {
	l.Add(d.Reason)
	d.Host = clip(d.Host)
	d.Path = clip(d.Path)
	d.Why = clip(d.Why)
	omitted, allowed := l.allow(d)
	if !allowed {
		return
	}
	// Clients' texts are only values of attributes, which the handler quotes.
	args := []any{"host", d.Host}
	if d.Path != "" {
		args = append(args, "path", d.Path)
	}
	args = append(args, "reason", d.Reason.String(), "why", d.Why)
	if d.Cure != "" {
		args = append(args, "admit_with", d.Cure)
	}
	if omitted > 0 {
		args = append(args, "omitted_before", omitted)
	}
	l.out.Warn("refused a client", args...)
}

// Add counts a denial that the caller logs itself.
func (l *Log) Add(r Reason) { l.counts[r].Add(1) }

// Count returns the number of denials for a reason, logged or not.
func (l *Log) Count(r Reason) uint64 { return l.counts[r].Load() }

// allow reports whether a denial gets a line, and how many got none since the last line.
func (l *Log) allow(d Denial) (omitted int, allowed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= interval {
		l.since = time.Now()
		l.logged = nil
	}
	if len(l.logged) == linesMax || slices.Contains(l.logged, d) || l.hostLines(d) == hostLinesMax {
		l.omitted++
		return 0, false
	}
	// A clipped text would keep the whole one in memory.
	l.logged = append(l.logged, Denial{d.Reason, strings.Clone(d.Host), strings.Clone(d.Path), strings.Clone(d.Why), d.Cure})
	omitted = l.omitted
	l.omitted = 0
	return omitted, true
}

// hostLines counts this interval's lines with the host and reason of d. It needs l.mu.
func (l *Log) hostLines(d Denial) (n int) {
	for _, earlier := range l.logged {
		if earlier.Reason == d.Reason && earlier.Host == d.Host {
			n++
		}
	}
	return n
}

func clip(text string) string { return text[:min(len(text), textMax)] }
