package terminal

import (
	"bufio"
	"io"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/test/tier"
)

// An unread log blocks no writer; when it is read again, it tells how many messages are missing.
func TestSteadyLogNeverBlocks(t *testing.T) {
	tier.Slow(t)
	reader, writer := io.Pipe()
	defer writer.Close()
	l := NewSteadyLog(writer)
	const messages = 3 * steadyLogQueue
	for i := range messages {
		if n, err := l.Write([]byte(strconv.Itoa(i) + "\n")); err != nil || n == 0 {
			t.Fatalf("writing message %d: %d bytes, %v", i, n, err)
		}
	}
	l.Flush() // returns without a reader
	lines := bufio.NewScanner(reader)
	read, missing := 0, 0
	for read+missing < messages && lines.Scan() {
		if text, ok := strings.CutPrefix(lines.Text(), "bfsd: dropped "); ok {
			count, _, _ := strings.Cut(text, " ")
			n, err := strconv.Atoi(count)
			if err != nil {
				t.Fatal(err)
			}
			missing += n
			continue
		}
		read++
	}
	if missing == 0 || read < steadyLogQueue || read+missing != messages {
		t.Errorf("of %d messages %d were read and %d told to be missing", messages, read, missing)
	}
}
