package kernelclient

import (
	"bytes"
	"strings"
	"sync"
)

// consoleBytesMax bounds the kept end of a guest's console, which shows the reason of a failure.
const consoleBytesMax = 64 << 10

// console keeps the end of a guest's console output.
type console struct {
	mu   sync.Mutex
	kept []byte
}

func (c *console) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = append(c.kept, p...)
	if extra := len(c.kept) - consoleBytesMax; extra > 0 {
		c.kept = bytes.Clone(c.kept[extra:])
	}
	return len(p), nil
}

func (c *console) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return string(bytes.TrimSpace(c.kept))
}

// lastLines returns at most n lines from the end of text.
func lastLines(text string, n int) string {
	lines := strings.Split(text, "\n")
	return strings.TrimSpace(strings.Join(lines[max(0, len(lines)-n):], "\n"))
}
