package statuspage

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"bfsd/internal/base/resolve/resolvetest"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

func TestALookUpTakesNoTimeFromAReplicasAnswer(t *testing.T) {
	tier.Slow(t)
	resolvetest.Slow(t, askTimeout+askTimeout/10)
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"status": {"view": 7}}`)) // the caller notices a failure
	}))
	defer replica.Close()
	report, err := newGatherer(Config{Cluster: new(config.Cluster)}).fetch(t.Context(), 0, resolvetest.Named(replica.Listener.Addr().String()))
	if err != nil || report.Status.View != 7 {
		t.Errorf("got view %d and %v, want view 7", report.Status.View, err)
	}
}
