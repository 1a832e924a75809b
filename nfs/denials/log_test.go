package denials

import (
	"bytes"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func newLog() (*Log, *bytes.Buffer) {
	out := new(bytes.Buffer)
	return New(slog.New(slog.NewTextHandler(out, nil))), out
}

func TestTheLogIsLimitedAndTheCountIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, out := newLog()
		flood := func(lines int, denial func(string) Denial) {
			t.Helper()
			out.Reset()
			for i := range 1000 {
				l.Report(denial(strconv.Itoa(i)))
			}
			if got := strings.Count(out.String(), "\n"); got != lines {
				t.Errorf("%d lines, want %d", got, lines)
			}
		}
		flood(1, func(string) Denial { return Denial{Host: "same"} })
		flood(hostLinesMax, func(s string) Denial { return Denial{Host: "one", Path: s} })
		flood(linesMax-hostLinesMax-1, func(s string) Denial { return Denial{Host: s} })
		time.Sleep(interval) // advances the fake clock
		flood(1, func(string) Denial { return Denial{Host: "same"} })
		if l.Count(Machines) != 4000 || !strings.Contains(out.String(), "omitted_before=") {
			t.Errorf("the count is %d, and the log says: %s", l.Count(Machines), out)
		}
	})
}

func TestAPathStaysShortText(t *testing.T) {
	l, out := newLog()
	l.Report(Denial{Host: "h", Path: "/\n\x1b[2J" + strings.Repeat("x", 10*textMax)})
	line := strings.TrimSuffix(out.String(), "\n")
	if strings.ContainsAny(line, "\n\x1b") || len(line) > 2*textMax {
		t.Errorf("the log says %q", line)
	}
}

func TestARepeatedDenialAllocatesNothing(t *testing.T) {
	l, _ := newLog()
	if n := testing.AllocsPerRun(10, func() { l.Report(Denial{Host: "h", Why: "w"}) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
