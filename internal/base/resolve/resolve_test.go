package resolve

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// nameServer gives one answer for every name, after a delay.
type nameServer struct {
	mu    sync.Mutex
	delay time.Duration
	ips   []string
	err   error
	asked int
}

var (
	errSilent  = &net.DNSError{Err: "i/o timeout", Server: "192.0.2.53:53", IsTimeout: true}
	errUnknown = &net.DNSError{Err: "no such host", IsNotFound: true}
)

func (s *nameServer) set(delay time.Duration, err error, ips ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delay, s.err, s.ips = delay, err, ips
}

func (s *nameServer) lookup(ctx context.Context, _ string) (found []net.IPAddr, err error) {
	s.mu.Lock()
	s.asked++
	delay, ips, err := s.delay, s.ips, s.err
	s.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for _, ip := range ips {
		found = append(found, net.IPAddr{IP: net.ParseIP(ip)})
	}
	return found, err
}

func simulate(t *testing.T, test func(*testing.T, *nameServer)) {
	synctest.Test(t, func(t *testing.T) {
		s := &nameServer{}
		defer Substitute(s.lookup)()
		test(t, s)
	})
}

// wantHost checks the address of m0, and how long the answer takes.
func wantHost(t *testing.T, want string, after time.Duration) {
	t.Helper()
	began := time.Now()
	got, err := Host(t.Context(), "m0")
	if err != nil || got[0].String() != want || time.Since(began) != after {
		t.Fatalf("got %v, %v after %v; want %s after %v", got, err, time.Since(began), want, after)
	}
}

func TestALookUpOutlivesImpatientCallers(t *testing.T) {
	simulate(t, func(t *testing.T, s *nameServer) {
		s.set(5*time.Second, nil, "192.0.2.1")
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			_, err := Host(ctx, "m0")
			cancel()
			if _, ok := errors.AsType[*Error](err); !ok || !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("got %v, want a look-up that took too long", err)
			}
		}
		wantHost(t, "192.0.2.1", time.Second)
		if s.asked != 1 {
			t.Errorf("%d look-ups, want 1", s.asked)
		}
	})
}

func TestATimeoutStartsAfterTheLookUps(t *testing.T) {
	simulate(t, func(t *testing.T, s *nameServer) {
		s.set(5*time.Second, nil, "192.0.2.1")
		began := time.Now()
		ctx, cancel := WithTimeout(t.Context(), time.Second, "m0:1", "m0:2", "m1:1", "192.0.2.9:1", "[fe80::1%lo]:1", ":1", "")
		defer cancel()
		if deadline, _ := ctx.Deadline(); deadline.Sub(began) != 6*time.Second || s.asked != 2 {
			t.Errorf("a deadline after %v and %d look-ups, want 6s and 2", deadline.Sub(began), s.asked)
		}
		wantHost(t, "192.0.2.1", 0)
	})
}

func TestAMachineThatHasMovedIsFound(t *testing.T) {
	simulate(t, func(t *testing.T, s *nameServer) {
		s.set(time.Millisecond, nil, "192.0.2.1")
		wantHost(t, "192.0.2.1", time.Millisecond)
		s.set(time.Millisecond, nil, "192.0.2.2")
		time.Sleep(freshFor)
		wantHost(t, "192.0.2.2", time.Millisecond)

		s.set(5*time.Second, nil, "192.0.2.3")
		time.Sleep(freshFor)
		wantHost(t, "192.0.2.2", grace)
		wantHost(t, "192.0.2.2", 0)
		time.Sleep(5 * time.Second)
		wantHost(t, "192.0.2.3", 0)
	})
}

func TestTheLastAddressOutlastsTheNameServerButNotTheName(t *testing.T) {
	simulate(t, func(t *testing.T, s *nameServer) {
		s.set(0, nil, "192.0.2.1")
		wantHost(t, "192.0.2.1", 0)
		s.set(0, errSilent)
		time.Sleep(time.Hour)
		wantHost(t, "192.0.2.1", 0)
		refuse := func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
		_, err := DialWith(t.Context(), refuse, "m0:1")
		if !errors.Is(err, syscall.ECONNREFUSED) || !errors.Is(err, errSilent) {
			t.Errorf("got %v, want both the refusal and the failed look-up", err)
		}

		s.set(0, errUnknown)
		time.Sleep(freshFor)
		_, err = Host(t.Context(), "m0")
		if e, ok := errors.AsType[*Error](err); !ok || !e.NotFound() {
			t.Errorf("got %v, want an unknown name", err)
		}
	})
}

func TestANameServiceThatHangsDelaysAProcessOnce(t *testing.T) {
	simulate(t, func(t *testing.T, s *nameServer) {
		s.set(time.Hour, nil)
		for _, want := range []time.Duration{lookupTimeout, grace} {
			began := time.Now()
			if _, err := Host(t.Context(), "m0"); err == nil || time.Since(began) != want {
				t.Fatalf("got %v after %v, want an error after %v", err, time.Since(began), want)
			}
			time.Sleep(freshFor)
		}
		s.set(0, nil, "192.0.2.1")
		time.Sleep(lookupTimeout)
		wantHost(t, "192.0.2.1", 0)
	})
}

func TestTroubleNamesSlowAndFailedLookUps(t *testing.T) {
	simulate(t, func(t *testing.T, s *nameServer) {
		for _, c := range []struct {
			delay time.Duration
			err   error
			want  string
		}{
			{5 * time.Second, nil, "looking up m0 takes 5s"},
			{time.Millisecond, nil, ""},
			{20 * time.Second, errSilent, "looking up m0 failed after 20s: i/o timeout (name server 192.0.2.53:53)"},
			{0, errUnknown, "looking up m0: no such host"},
			{0, nil, ""},
			{time.Hour, nil, "looking up m0 takes 30.1s"},
		} {
			s.set(c.delay, c.err, "192.0.2.1")
			Await(t.Context(), "m0:1")
			time.Sleep(30 * time.Second)
			got := ""
			if err := Trouble("m0:1"); err != nil {
				got = err.Error()
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		}
	})
}

func TestASilentAddressDoesNotHideTheNext(t *testing.T) {
	simulate(t, func(t *testing.T, s *nameServer) {
		s.set(0, nil, "2001:db8::1", "192.0.2.1", "192.0.2.2")
		late, lateEnd := net.Pipe()
		good, _ := net.Pipe()
		connect := func(ctx context.Context, _, addr string) (net.Conn, error) {
			switch {
			case strings.HasPrefix(addr, "["):
				<-ctx.Done()
				return late, nil
			case addr == "192.0.2.1:7":
				return nil, syscall.ECONNREFUSED
			}
			return good, nil
		}
		began := time.Now()
		conn, err := DialWith(t.Context(), connect, "m0:7")
		if conn != good || time.Since(began) != headStart {
			t.Errorf("got %v, %v after %v; want the third address after %v", conn, err, time.Since(began), headStart)
		}
		if _, err := lateEnd.Read(make([]byte, 1)); err == nil {
			t.Error("the connection that lost is open")
		}
	})
}
