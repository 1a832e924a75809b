// Package kit has the small helpers that the tests of many packages need. It imports nothing of
// bfsd, so any test can use it. Each function ends the test if it fails.
package kit

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// Must ends the test after any of the errors.
func Must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// Within returns a context that ends after d. Unlike t.Context, it lasts into the cleanups.
func Within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// Read returns the text of a file.
func Read(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	Must(t, err)
	return string(text)
}

// Write makes a file and its directories, and returns its path.
func Write(t testing.TB, path, text string, mode os.FileMode) string {
	t.Helper()
	Must(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), mode))
	return path
}

// Output runs a command, and returns all that it has printed.
func Output(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
	return string(out)
}

// Dial returns a connection that lasts until the test ends.
func Dial(t testing.TB, addr string) *net.TCPConn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	Must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn.(*net.TCPConn)
}

// DialRaw is Dial with a deadline, for tests that send and read the bytes themselves.
func DialRaw(t testing.TB, addr string) *net.TCPConn {
	t.Helper()
	conn := Dial(t, addr)
	Must(t, conn.SetDeadline(time.Now().Add(Patience)))
	return conn
}

// Buffer collects text from any goroutine while the test reads it.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
