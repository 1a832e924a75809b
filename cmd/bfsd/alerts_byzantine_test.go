//go:build byzantine

package main

import (
	"testing"

	"bfsd/internal/test/prereq"
)

// A replica that sends clients wrong results and vouches for wrong state raises the alerts for that, which name it. No
// alert names another replica.
func TestALyingReplicaRaisesAlerts(t *testing.T) {
	promtool := prereq.Program(t, "promtool")
	t.Setenv("BFSD_BYZANTINE", "2=lie")
	o := observeAlerts(t)
	for range 8 {
		o.scrape()
		o.work(50) // there is a checkpoint every 128
	}
	o.judge(promtool, expectation{len(o.scrapes) - 1, []string{
		`{alertname="BfsdReplicaDiverges",replica="2"}`, `{alertname="BfsdReplicaLies",replica="2"}`,
	}})
}

func TestCorrectReplicasRaiseNoAlert(t *testing.T) {
	promtool := prereq.Program(t, "promtool")
	o := observeAlerts(t)
	for range 8 {
		o.scrape()
		o.work(50)
	}
	o.judge(promtool, expectation{len(o.scrapes) - 1, nil})
}
