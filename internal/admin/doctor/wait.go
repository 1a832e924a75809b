package doctor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

const (
	waitPoll      = 200 * time.Millisecond
	answerTimeout = 2 * time.Second
)

// Wait returns once the wanted replicas, or all if none is named, have caught up with where the
// group was at the start. It calls waiting once, unless the first look suffices. It returns
// the reasons, if any, for which no replica may be stopped even then.
func (o *Observer) Wait(ctx context.Context, wanted []uint32, timeout time.Duration, waiting func(missing string)) (noSpare []string, err error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	looking := limited // a hung replica must not delay the end
	if timeout <= 0 {  // asks for one look
		looking = ctx
	}
	poll := time.Tick(waitPoll)
	var goal *uint64
	var why string
	for {
		cluster, report := o.look(looking, answerTimeout, func(c *config.Cluster) Report { return Ask(looking, c, answerTimeout) })
		ids, err := report.selected(wanted)
		if err != nil {
			return nil, err
		}
		if report.Answering() >= cluster.Quorum() && goal == nil {
			goal = &report.Verdict.Committed
		}
		missing := []string{fmt.Sprintf("fewer than %d of %d replicas answer; to see which: bfsd status --config %s", 2*cluster.F()+1, cluster.N(), terminal.Quote(o.path))}
		switch {
		case goal != nil:
			missing = report.Unready(ids, *goal)
		case !report.Stopped():
			missing = report.Verdict.Reasons()
		}
		if len(missing) == 0 && report.TooOld() { // another replica's restart would end the service
			return nil, fmt.Errorf("%s. %s", TooOldText, tooOldAdvice(cluster))
		}
		if len(missing) == 0 {
			if report.Verdict.Spare == 0 {
				noSpare = report.Verdict.Reasons()
			}
			return noSpare, nil
		}
		if why == "" {
			waiting(strings.Join(missing, "; "))
		}
		if why == "" || limited.Err() == nil { // a look that was cut short may blame sound replicas
			why = strings.Join(missing, "; ")
			if advice := report.StrandedAdvice(cluster); advice != "" {
				why += ". " + advice
			}
		}
		select {
		case <-poll:
		case <-limited.Done():
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if limited.Err() != nil {
			return nil, fmt.Errorf("waited %v, and %s", timeout, why)
		}
	}
}

// selected checks that the wanted replicas exist or are planned. None stands for all that exist.
func (s Report) selected(wanted []uint32) ([]uint32, error) {
	n := len(s.Replicas)
	for _, id := range wanted {
		if int64(id) >= int64(n) && (s.Change == nil || int64(id) >= int64(s.Change.Replicas)) {
			return nil, noSuchReplica(id, n)
		}
	}
	if len(wanted) == 0 {
		return s.where(func(*Replica) bool { return true }), nil
	}
	return wanted, nil
}

func noSuchReplica(id uint32, n int) error {
	return exit.With(exit.Usage, fmt.Errorf("--id %d: the cluster has replicas 0 to %d", id, n-1))
}
