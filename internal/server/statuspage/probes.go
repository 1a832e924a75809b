package statuspage

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/singleflight"

	"bfsd/internal/base/terminal"
)

// readyTimeout limits a readiness check.
const readyTimeout = 3 * time.Second

// Probes returns a mux with /healthz and /readyz. ready says why the process cannot serve.
//
// Liveness depends on nothing but the process: a restart cures no lost quorum, and would begin a
// long start or state transfer again.
func Probes(ready func(context.Context) error) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	var checks singleflight.Group // probes need no key, so they must not crowd out users' calls
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		_, err, _ := checks.Do("", func() (any, error) {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), readyTimeout)
			defer cancel()
			return nil, ready(ctx)
		})
		if err != nil {
			http.Error(w, "not ready: "+terminal.ErrorText(err), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return mux
}
