package terminal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"syscall"
	"testing"
)

func TestErrorsOfGoBecomeUsersWords(t *testing.T) {
	here, there := &net.TCPAddr{IP: net.IPv6loopback, Port: 1}, &net.TCPAddr{IP: net.IPv6loopback, Port: 2}
	socket := func(op string, from net.Addr, err error) error {
		return &net.OpError{Op: op, Net: "tcp", Source: from, Addr: there, Err: err}
	}
	_, notANumber := strconv.Atoi("x")
	_, tooLarge := strconv.ParseUint("256", 10, 8)
	for _, c := range []struct {
		err          error
		text, reason string // reason is "" if it equals text
	}{
		{context.DeadlineExceeded, "no answer before the timeout", ""},
		{fmt.Errorf("copying: %w; try again", context.Canceled), "copying: interrupted; try again", ""},
		{socket("dial", nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)), "connecting to [::1]:2: connection refused", "connection refused"},
		{socket("read", here, os.ErrDeadlineExceeded), "receiving from [::1]:2: no answer before the timeout", "no answer before the timeout"},
		{socket("write", here, net.ErrClosed), "sending to [::1]:2: the connection was closed", "the connection was closed"},
		{socket("listen", nil, os.NewSyscallError("bind", syscall.EADDRINUSE)), "listening at [::1]:2: address already in use", "address already in use"},
		{&net.OpError{Op: "dial", Net: "tcp", Err: syscall.EMFILE}, "too many open files", ""},
		{io.EOF, "the data end too early", "the connection was closed"},
		{errors.Join(fmt.Errorf("a: %w", io.ErrUnexpectedEOF), io.EOF), "a: the data end too early\nthe data end too early", "a: the connection was closed\nthe connection was closed"},
		{notANumber, `"x" is not a valid number`, ""},
		{tooLarge, `"256" is out of range`, ""},
		{&os.PathError{Op: "open", Path: "EOF", Err: syscall.ENOENT}, "open 'EOF': no such file or directory", "open EOF: no such file or directory"},
	} {
		if c.reason == "" {
			c.reason = c.text
		}
		if got := ErrorText(c.err); got != c.text {
			t.Errorf("the text of %q is %q, want %q", c.err, got, c.text)
		}
		if got := NetworkReason(c.err); got != c.reason {
			t.Errorf("the reason of %q is %q, want %q", c.err, got, c.reason)
		}
	}
}
