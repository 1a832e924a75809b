package metrics

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/fsstate/fsop"
)

func auditLogReach(on bool, since, now fsop.Time) prometheus.Metric {
	reach := time.Duration(max(0, now-since)).Seconds()
	switch {
	case !on:
		reach = 0
	case since == 0:
		reach = math.Inf(1)
	}
	return gauge("bfsd_history_reach_seconds", "How far back the audit log lacks no record; 0 if it is off, +Inf if it has all.", reach)
}
