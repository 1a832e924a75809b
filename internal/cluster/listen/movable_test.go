package listen

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"bfsd/internal/base/resolve"
	"bfsd/replica/config"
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

// While a name server is off, each look-up delays a replica's start by five seconds.
func TestThePortsOfANameCostOneLookUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		defer resolve.Substitute(func(context.Context, string) ([]net.IPAddr, error) {
			asked.Add(1)
			return []net.IPAddr{{IP: net.IPv6loopback}, {IP: net.IPv4(127, 0, 0, 1)}}, nil
		})()
		cluster := &config.Cluster{Replicas: []config.Replica{{Peer: "m0:1"}, {Peer: "m1:1"}}}
		if !OwnNameIsLoopback(t.Context(), cluster, "m0") {
			t.Error("m0 is not on loopback")
		}
		var opened []string
		m := NewMovable(func(addr string) (net.Listener, error) {
			opened = append(opened, addr)
			return nil, syscall.EADDRNOTAVAIL
		})
		for _, addr := range []string{"m0:1", "m0:2"} {
			if err := m.Set(addr); !errors.Is(err, syscall.EADDRNOTAVAIL) || !strings.Contains(err.Error(), addr) {
				t.Errorf("got %v, want an error that names %s", err, addr)
			}
		}
		if want := []string{"127.0.0.1:1", "127.0.0.1:2"}; !slices.Equal(opened, want) || asked.Load() != 1 {
			t.Errorf("opened %v after %d look-ups, want %v after 1", opened, asked.Load(), want)
		}
	})
}
