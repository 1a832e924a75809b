package simnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/transport"
)

var _ transport.SimulatedConn = (*conn)(nil)

// pair makes two machines with a line of 1 MB/s and 100 ms, and a connection between them.
func pair(t *testing.T) (n *Network, here, there *Process, client, server net.Conn) {
	t.Helper()
	n = New()
	here, there = n.Machine("10.0.1.1").Start(), n.Machine("10.0.0.1").Start()
	slow := func(l *Line) { l.Delay, l.Rate = 100*time.Millisecond, 1e6 }
	n.Set(here.machine, there.machine, slow)
	n.Set(there.machine, here.machine, slow)
	door, err := there.Listen("10.0.0.1:7000")
	if err != nil {
		t.Fatal(err)
	}
	client, err = here.Dial(t.Context(), door.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if server, err = door.Accept(); err != nil {
		t.Fatal(err)
	}
	return n, here, there, client, server
}

func TestTheNetworkTakesItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, here, there, client, server := pair(t)
		const size = 2_000_000
		began := time.Now()
		go func() {
			if _, err := client.Write(make([]byte, size)); err != nil {
				t.Error(err)
			}
			client.Close()
		}()
		time.AfterFunc(time.Second, func() { n.Set(here.machine, there.machine, func(l *Line) { l.Cut = true }) })
		time.AfterFunc(5*time.Second, func() { n.Set(here.machine, there.machine, func(l *Line) { l.Cut = false }) })
		got, err := io.Copy(io.Discard, server)
		if err != nil || got != size {
			t.Errorf("%d of %d bytes arrived: %v", got, size, err)
		}
		// A second before the cut, four of silence, two until TCP tries again, and the rest.
		if took := time.Since(began); took < 7*time.Second || took > 8500*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
}

func TestTheDeadAreNoticedAsOnRealNetworks(t *testing.T) {
	for _, power := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, here, there, client, _ := pair(t)
			there.Kill(power)
			_ = client.SetReadDeadline(time.Now().Add(time.Second))
			_, err := client.Read(make([]byte, 1))
			want := error(syscall.ECONNRESET)
			if power {
				want = os.ErrDeadlineExceeded
			}
			if !errors.Is(err, want) {
				t.Errorf("power cut %t: reading from the dead: %v, want %v", power, err, want)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if want = syscall.ECONNREFUSED; power {
				want = context.DeadlineExceeded
			}
			if _, err := here.Dial(ctx, "10.0.0.1:7000"); !errors.Is(err, want) {
				t.Errorf("power cut %t: dialing the dead: %v, want %v", power, err, want)
			}
			if !power {
				return
			}
			there.machine.Start()
			_ = client.SetReadDeadline(time.Time{})
			if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("after the machine's start: %v", err)
			}
		})
	}
}
