package doctor

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
)

// Without it, advice on another host would name snapshots and hosts by pseudonyms.
func TestTheStatusIsAskedWithTheToken(t *testing.T) {
	sent := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { sent <- r.Header.Get("Authorization") }))
	defer server.Close()
	cluster := &config.Cluster{Replicas: []config.Replica{{Status: server.Listener.Addr().String()}}}
	askAll(t.Context(), nil, cluster, time.Minute, time.Now)
	if got, want := <-sent, "Bearer "+statuspage.Token(cluster); got != want {
		t.Errorf("the request has %q, want %q", got, want)
	}
}
