package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/kit"
)

func TestWaitEndsOnTimeBesideHungReplicas(t *testing.T) {
	conf := answering(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	kit.Promptly(t, 1500*time.Millisecond, func() { // less than one replica may take to answer
		code, _, errs := cliRun(t, "wait", "--timeout", "100ms", "--config", conf)
		if code != exit.Failure || !strings.Contains(errs, "waited 100ms") || strings.Contains(errs, "context") {
			t.Errorf("exit code %d: %s", code, errs)
		}
	})
}
