package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/kit"
	"bfsd/replica/observe"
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

// A loop that upgrades one replica after the other must stop at the first.
func TestWaitAllowsNoRollingUpgradeOfAnOldCluster(t *testing.T) {
	for level, want := range map[uint32]int{9: exit.Failure, 10: exit.OK} {
		conf := answering(t, func(w http.ResponseWriter, _ *http.Request) {
			status := observe.Status{Active: true, Peers: 3, FeatureLevel: &observe.LevelStatus{InForce: level, Supported: level}}
			if err := json.NewEncoder(w).Encode(status); err != nil {
				t.Error(err)
			}
		})
		code, _, errs := cliRun(t, "wait", "--id", "0", "--config", conf)
		if code != want || strings.Contains(errs, "bfsd deploy --pause") != (want == exit.Failure) {
			t.Errorf("at level %d wait exits with %d, and says %q", level, code, errs)
		}
	}
}
