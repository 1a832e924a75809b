package listen

import (
	"errors"
	"net"
	"strconv"
	"testing"
)

func TestAPortMovesBetweenOneAddressAndAll(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(free.Addr().(*net.TCPAddr).Port)
	free.Close()
	one, all := "127.0.0.1:"+port, "0.0.0.0:"+port
	m := NewMovable(func(addr string) (net.Listener, error) { return TCP(t.Context(), "a test", addr) })
	defer m.Close()
	for _, step := range []struct {
		addrs []string
		fails bool
	}{{[]string{one}, false}, {[]string{one, all}, false}, {[]string{one}, false}, {[]string{"127.0.0.1:99999"}, true}} {
		if err := m.Set(step.addrs...); (err != nil) != step.fails {
			t.Fatalf("listening at %q: %v", step.addrs, err)
		}
		caller, err := net.Dial("tcp", one)
		if err != nil {
			t.Fatalf("after %q: %v", step.addrs, err)
		}
		defer caller.Close()
		conn, err := m.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	m.Close()
	if _, err := m.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}
