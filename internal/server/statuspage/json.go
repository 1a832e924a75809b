package statuspage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/internal/server/activity"
	"bfsd/replica/observe"
	"bfsd/replica/transport"
)

// Source gives a replica's answers at its status address.
type Source interface {
	Status(ctx context.Context) (observe.Status, error)
	Watch(ctx context.Context) (observe.Report, error)
	Top(ctx context.Context) (activity.Report, error)
}

// HandleReplica adds a replica's answers to a mux.
func HandleReplica(mux *http.ServeMux, cfg Config, source Source) {
	mux.Handle("GET /status", serveJSON(cfg, source.Status, nameFilter.status))
	mux.Handle("GET /api/replica", serveJSON(cfg, source.Watch, nameFilter.report))
	mux.Handle("GET /api/top", serveJSON(cfg, source.Top, nameFilter.top))
}

// serveJSON serves what get returns. Those who may not see names get it through filter.
func serveJSON[T any](cfg Config, get func(context.Context) (T, error), filter func(nameFilter, T) T) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		v, err := get(r.Context())
		if err != nil {
			http.Error(w, terminal.ErrorText(err), http.StatusServiceUnavailable)
			return
		}
		if !maySeeNames(cfg.Cluster, r) {
			v = filter(nameFilter{cfg.Cluster}, v)
		}
		w.Header().Set("Content-Type", "application/json")
		if err := terminal.PrintJSON(w, v, ""); err != nil {
			cfg.Log.Debug("status not sent", "path", r.URL.Path, "to", r.RemoteAddr, "err", err)
		}
	})
}

// statusError is an answer other than 200.
type statusError struct {
	code int
	text string
}

func (e statusError) Error() string { return "it answered " + e.text }

// Get reads into v the JSON at a path of a status address. A faulty replica may serve anything, so
// the answer has at most so many bytes. Without the Token, another host's answer has no names.
func Get(ctx context.Context, client *http.Client, token, addr, path string, most int64, v any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		return err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := client.Do(req)
	if err != nil {
		if where, ok := errors.AsType[*url.Error](err); ok { // the caller shows the address
			err = where.Err
		}
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return statusError{resp.StatusCode, resp.Status}
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, most+1))
	if err != nil {
		return fmt.Errorf("reading its answer: %w", err)
	}
	if int64(len(body)) > most {
		return fmt.Errorf("its answer is longer than %d bytes", most)
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("its answer is invalid: %w", err)
	}
	return nil
}

// statusBytesMax limits a replica's answer, and so its memory in this process.
const statusBytesMax = 1 << 16

// dialWithin connects an http.Transport, with a timeout for each IP address.
func dialWithin(timeout time.Duration) resolve.Connect {
	dialer := net.Dialer{Timeout: timeout}
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		return resolve.DialWith(ctx, dialer.DialContext, addr)
	}
}

// machineNetwork is http.DefaultTransport with the look-ups of package resolve. It keeps no
// connections, because only a new one tells a frozen process from a machine that is off.
var machineNetwork = &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dialWithin(30 * time.Second), DisableKeepAlives: true}

// machineClient uses machineNetwork, and follows no redirects.
func machineClient() *http.Client {
	return &http.Client{Transport: machineNetwork, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// Status gets the status that a replica serves at an address. dial is the network; nil: the
// machine's. It follows no redirects: a faulty replica could make this machine send requests anywhere.
// A deadline of ctx must start after the look-up of addr: see resolve.WithTimeout.
// Another host's status has pseudonyms in place of names.
func Status(ctx context.Context, dial transport.Dial, addr string) (observe.Status, error) {
	return NamedStatus(ctx, dial, "", addr)
}

// NamedStatus is Status with a Token, for which a replica tells names.
func NamedStatus(ctx context.Context, dial transport.Dial, token, addr string) (s observe.Status, err error) {
	if addr == "" {
		return s, errors.New("it has no status address")
	}
	client := machineClient()
	if dial != nil {
		client.Transport = &http.Transport{
			DisableKeepAlives: true,
			DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) },
		}
	}
	err = Get(ctx, client, token, addr, "/status", statusBytesMax, &s)
	return s, err
}
