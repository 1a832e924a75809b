package statuspage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"bfsd/internal/cluster/listen"
	"bfsd/replica/config"
)

// Serve serves the page, the metrics and mux's handlers on l until ctx ends, all behind the page's guard.
func Serve(ctx context.Context, l net.Listener, mux *http.ServeMux, page Config, metrics *prometheus.Registry) error {
	mux.Handle("/", Handler(page))
	if page.Manual != nil {
		mux.Handle(manualPattern, manualHandler(page.Manual))
	}
	return ServeMetrics(ctx, l, mux, page, metrics)
}

// ServeMetrics is Serve without the page.
func ServeMetrics(ctx context.Context, l net.Listener, mux *http.ServeMux, page Config, metrics *prometheus.Registry) error {
	mux.Handle("GET /metrics", metricsHandler(page.Cluster, metrics))
	open := newConnections(listen.Connections(listen.StatusPage))
	server := &http.Server{
		Handler: Guard(page, mux), ConnState: open.follow,
		ReadTimeout: 5 * time.Second, WriteTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(page.Log.Handler(), slog.LevelDebug),
	}
	stopped := context.AfterFunc(ctx, func() { server.Close() })
	defer stopped()
	if err := server.Serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving the status page on %s: %w", l.Addr(), err)
	}
	return nil
}

func metricsHandler(cluster *config.Cluster, metrics prometheus.Gatherer) http.Handler {
	options := promhttp.HandlerOpts{MaxRequestsInFlight: 4}
	named := promhttp.HandlerFor(metrics, options)
	filtered := promhttp.HandlerFor(nameFilter{cluster}.metrics(metrics), options)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if maySeeNames(cluster, r) {
			named.ServeHTTP(w, r)
			return
		}
		filtered.ServeHTTP(w, r)
	})
}
