package world

import (
	"net/http"
	"net/http/httptest"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"bfsd/replica/defence"
)

// Defences adds up the counts of the members' last processes. A missing one fails the test.
func (w *World) Defences() defence.Counts {
	counts := defence.Counts{}
	for _, m := range w.members {
		page := httptest.NewRecorder()
		handler := promhttp.HandlerFor(m.Metrics(), promhttp.HandlerOpts{})
		handler.ServeHTTP(page, httptest.NewRequestWithContext(w.T.Context(), http.MethodGet, "/", nil))
		if page.Code != http.StatusOK {
			w.T.Fatalf("the metrics of %s: %s", m.Name, page.Body)
		}
		rests := counts[defence.Rests]
		w.Must(counts.AddMetrics(page.Body.String()))
		if w.Narrow != nil && m == w.Narrow.Member && counts[defence.Rests] > rests { // it cannot tell its full link from slow gateways
			counts[defence.Rests] = rests
		}
	}
	for _, limit := range defence.Limits {
		if _, ok := counts[limit.Kind]; !ok {
			w.T.Fatalf("no member has a metric that counts %s", limit.Kind)
		}
	}
	return counts
}
