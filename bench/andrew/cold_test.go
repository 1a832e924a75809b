package main

import (
	"io"
	"testing"
	"time"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/tier"
)

func TestAgedFilesAreMeasuredAfterARestart(t *testing.T) {
	tier.Hours(t)
	o := once(t, workload.Cold, 1, "bfs@4.2", "knfsd-ext4@4.2")
	o.Probe = 20 * time.Millisecond
	for _, got := range summaryOf(t, o, io.Discard).Targets {
		if len(got.Rates) != 4 || got.Probe == nil || got.LongestPause == nil {
			t.Errorf("%+v, want four phases beside a prober", got)
		}
	}
}
