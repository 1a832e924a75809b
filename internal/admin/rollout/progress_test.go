package rollout

import (
	"strings"
	"testing"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/replica/observe"
)

// slowWorld lets replica 0 report its way back for a minute after its restart.
type slowWorld struct {
	*model
	began  time.Time
	rejoin func(ms uint64) observe.Rejoin
}

func (w *slowWorld) survey() doctor.Report {
	answers := w.model.survey().Replicas
	if w.replicas[0].process.file == w.dir.file && time.Since(w.began) < time.Minute {
		answers[0].Fetching = true
		answers[0].Rejoin = w.rejoin(uint64(time.Since(w.began).Milliseconds()))
	}
	return doctor.Report{Replicas: answers, Verdict: doctor.Judge(0, answers)}
}

func TestAWaitLastsAsLongAsTheReplicaMakesProgress(t *testing.T) {
	type rejoin = observe.Rejoin
	for name, c := range map[string]struct {
		rejoin   func(ms uint64) rejoin
		succeeds bool
	}{
		"loading":     {func(ms uint64) rejoin { return rejoin{How: observe.RejoinLoading, LoadedBytes: ms} }, true},
		"fetching":    {func(ms uint64) rejoin { return rejoin{How: observe.RejoinTransfer, FetchedBytes: ms} }, true},
		"catching up": {func(ms uint64) rejoin { return rejoin{How: observe.RejoinDecided, Executed: ms, LeftMs: 1} }, true},
		"no closer":   {func(ms uint64) rejoin { return rejoin{How: observe.RejoinDecided, Executed: ms, LeftMs: -1} }, false},
		"stuck":       {func(uint64) rejoin { return rejoin{How: observe.RejoinLoading, LoadedBytes: 1} }, false},
		"crashing":    {func(ms uint64) rejoin { return rejoin{How: observe.RejoinLoading, LoadedBytes: ms % 1000} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(w *model) {
				w.edit(editOwn)
				w.prepare = func(d *deployment) {
					d.Timeout = 2 * time.Second
					d.world = &slowWorld{w, time.Now(), c.rejoin}
				}
				err := w.deploy(Options{})
				if (err == nil) != c.succeeds || strings.Contains(w.said, "waiting: replica 0 ") != c.succeeds {
					w.failf("want success and lines of progress: %v", c.succeeds)
				}
			})
		})
	}
}

func TestAnotherReplicasProgressCountsOnlyIfTheStepNeedsIt(t *testing.T) {
	withCluster(t, func(w *model) {
		report := w.survey()
		report.Replicas[3].Rejoin = observe.Rejoin{How: observe.RejoinTransfer, FetchedBytes: 1}
		counts := func(a action) bool {
			return progress{}.advancing(report, step{action: a, member: w.run.members[0]}) != nil
		}
		if counts(finish) || !counts(install) {
			t.Error("while the cluster serves, only a restart waits for the others")
		}
		report.Verdict.Spare = -1
		if !counts(finish) {
			t.Error("without a quorum, each member waits for the others")
		}
	})
}
