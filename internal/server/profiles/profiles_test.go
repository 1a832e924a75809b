package profiles

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

func TestOnlyThisMachineGetsAnAddress(t *testing.T) {
	for _, place := range []string{":6060", "0.0.0.0:6060", "6060", "relative/dir"} {
		t.Setenv(Variable, place)
		if _, err := Serve(t.Context(), "replica"); err == nil || !strings.Contains(err.Error(), "loopback address") {
			t.Errorf("%s: %v", place, err)
		}
	}
	t.Setenv(Variable, "127.0.0.1:0")
	stop, err := Serve(t.Context(), "replica")
	kit.Must(t, err)
	stop()
	if got := ForChildren(); got != Variable+"=" {
		t.Errorf("children get %s, but the port is taken", got)
	}
}

func TestSocket(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(Variable, dir)
	killed, err := open(t.Context(), dir, "replica")
	kit.Must(t, err)
	killed.(*net.UnixListener).SetUnlinkOnClose(false)
	kit.Must(t, killed.Close())
	socket := killed.Addr().String()

	stop, err := Serve(t.Context(), "replica")
	kit.Must(t, err)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	c := http.Client{Transport: &http.Transport{DialContext: dial}}
	for url, want := range map[string]int{
		"http://localhost/debug/pprof/heap":       http.StatusOK,
		"http://localhost/debug/pprof/cmdline":    http.StatusNotFound,
		"http://rebound.invalid/debug/pprof/heap": http.StatusMisdirectedRequest,
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		kit.Must(t, err)
		answer, err := c.Do(request)
		kit.Must(t, err)
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s: %s, want %d", url, answer.Status, want)
		}
	}
	stop()
	if _, err := os.Lstat(socket); err == nil {
		t.Errorf("%s stays", filepath.Base(socket))
	}
}
