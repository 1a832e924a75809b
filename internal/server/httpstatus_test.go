package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/server/statuspage"
	"bfsd/internal/test/simnet"
	"bfsd/replica/config"
)

// statusAddress serves the status address of a starting replica.
func statusAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return statusAddressAt(t, l)
}

// statusAddressAt is statusAddress with a given listener.
func statusAddressAt(t *testing.T, l net.Listener) string {
	t.Helper()
	cluster, _, err := config.Generate(config.Options{Replicas: []config.Addresses{{Peer: "127.0.0.1:1001"}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	page := statuspage.Config{Cluster: cluster, Log: slog.New(slog.DiscardHandler), Address: func() string { return "gateway.example:12080" }}
	go func() {
		source := &statusSource{durability: "disk", current: func() *config.Cluster { return cluster }, oldKeys: func() []string { return nil }}
		source.madeKeys = source.oldKeys
		served <- serveStatus(ctx, l, source, page, prometheus.NewRegistry())
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

// A replica without free descriptors stops at its next checkpoint. So the status address has a
// connection limit, and a machine that opens many connections loses its own: those of others stay,
// and new ones get in.
func TestIdleConnectionsToTheStatusPageAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New()
		addr := statusAddressAt(t, network.Listen("192.0.2.1:12052"))
		dial := func(from string) net.Conn {
			t.Helper()
			c, err := network.Machine(from).Start().Dial(t.Context(), addr)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			return c
		}
		ask := func(whose string, c net.Conn) {
			t.Helper()
			if _, err := fmt.Fprint(c, "GET /status HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
				t.Fatalf("%s: %v", whose, err)
			}
			answer, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil {
				t.Fatalf("%s: %v", whose, err)
			}
			defer answer.Body.Close()
			if _, err := io.Copy(io.Discard, answer.Body); err != nil || answer.StatusCode != http.StatusOK {
				t.Errorf("%s: %s, %v", whose, answer.Status, err)
			}
		}
		monitor := dial("192.0.2.3")
		ask("another machine's", monitor)
		const more = 20
		flood := make([]net.Conn, 64+more)
		for i := range flood {
			flood[i] = dial("192.0.2.2")
		}
		for i := range more {
			if err := flood[i].SetReadDeadline(time.Now().Add(4 * time.Second)); err != nil { // before the server's own timeout for idle connections
				t.Fatal(err)
			}
			if _, err := flood[i].Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) || err == nil {
				t.Fatalf("of %d idle connections the %d. is still open: %v", len(flood), i+1, err)
			}
		}
		ask("another machine's, opened before", monitor)
		ask("a new one", dial("192.0.2.2"))
	})
}

// By DNS rebinding, a web page could read a replica's status through its visitor's browser. So
// browsers may use only known host names. Prometheus may use others; it can be told from a browser.
func TestNoStatusPathAnswersToForeignNames(t *testing.T) {
	addr := statusAddress(t)
	scrape := http.Header{"X-Prometheus-Scrape-Timeout-Seconds": {"10"}, "Accept-Encoding": {"gzip"}}
	page := http.Header{"X-Prometheus-Scrape-Timeout-Seconds": {"10"}, "Accept-Encoding": {"gzip, deflate"}}
	ranged := http.Header{"X-Prometheus-Scrape-Timeout-Seconds": {"10"}, "Accept-Encoding": {"identity"}, "Range": {"bytes=0-"}}
	for _, tc := range []struct {
		path, host string
		header     http.Header
		want       int
	}{
		{"/", "evil.example", nil, http.StatusMisdirectedRequest},
		{"/status", "evil.example", nil, http.StatusMisdirectedRequest},
		{"/api/top", "evil.example", nil, http.StatusMisdirectedRequest},
		{"/api/replica", "evil.example", nil, http.StatusMisdirectedRequest},
		{"/metrics", "evil.example", nil, http.StatusMisdirectedRequest},
		{"/metrics", "evil.example", page, http.StatusMisdirectedRequest},
		{"/metrics", "evil.example", ranged, http.StatusMisdirectedRequest},
		{"/status", "evil.example", scrape, http.StatusMisdirectedRequest},
		{"/metrics", "monitored.example", scrape, http.StatusOK},
		{"/status", "GATEWAY.example:12080", nil, http.StatusOK},
		{"/status", "localhost:1", nil, http.StatusOK},
		{"/api/replica", addr, nil, http.StatusOK},
		{"/metrics", addr, nil, http.StatusOK},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+tc.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = tc.host
		if tc.header != nil {
			r.Header = tc.header
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != tc.want {
			t.Errorf("%s of host %s with %v: %d, want %d", tc.path, tc.host, tc.header, answer.StatusCode, tc.want)
		}
	}
}

func TestAStartingReplicaIsAliveButNotReady(t *testing.T) {
	addr := statusAddress(t)
	for path, want := range map[string]string{"/healthz": "200 ok", "/readyz": "503 not ready: replica 0 starts"} {
		if code, text := get(addr + path); !strings.HasPrefix(fmt.Sprint(code, " ", text), want) {
			t.Errorf("%s answers %d %s, want %s", path, code, text, want)
		}
	}
}

// get returns the code 0 and the error if there is no answer.
func get(url string) (code int, text string) {
	answer, err := http.Get("http://" + url)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, err.Error()
	}
	return answer.StatusCode, string(body)
}
