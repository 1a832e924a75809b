package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/transport"
)

// errRecover ends a replica that is to restart.
var errRecover = errors.New("proactive recovery")

// watchdog restarts its replica once per period, as a precaution (TOCS section 5). A restart
// removes whatever an intruder changed in its memory, and its links get new session keys. It takes
// part again only after it has compared its state's root with the one that 2f+1 replicas signed, or
// fetched the state from them.
//
// There is no trusted coordinator and no trusted hardware: the time of day gives each replica its
// own slot, period/n long, so two correct replicas whose clocks agree within a slot never recover
// at the same time. In the paper the watchdog and the read-only program are hardware; here a
// replica under an attacker's permanent control simply skips its recovery.
type watchdog struct {
	id, n  int
	period time.Duration
	now    func() time.Time
	linked func(context.Context) int // number of other replicas with a link that count
	log    *slog.Logger

	putOff int // periods in a row without a recovery, because too few replicas would have remained
}

// putOffMost bounds putOff. An attacker who hides a replica must not prevent the others' recoveries
// for good. But a broken machine takes days to replace, and meanwhile each recovery would stop the
// file system for as long as a replica takes to load its state.
const putOffMost = 3

// newWatchdog needs a cluster whose replicas recover.
func (r *incarnation) newWatchdog(cluster *config.Cluster) *watchdog {
	return &watchdog{
		id: int(r.id), n: cluster.N(), period: cluster.Recovery.Period(), now: time.Now, log: r.Log,
		linked: func(ctx context.Context) int {
			s, err := r.node.Status(ctx)
			if err != nil {
				return 0
			}
			return reliable(s.Linked, judgeGroup(ctx, r.Dial, cluster, min(watchdogPoll, cluster.Recovery.Period()/100)))
		},
	}
}

// judgeGroup asks all replicas for their status, concurrently.
func judgeGroup(ctx context.Context, dial transport.Dial, cluster *config.Cluster, timeout time.Duration) verdict.Verdict {
	statuses := make([]*observe.Status, cluster.N())
	var asking sync.WaitGroup
	for id, r := range cluster.Replicas {
		asking.Go(func() {
			if dial == nil {
				resolve.Await(ctx, r.Status)
			}
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			if s, err := statuspage.Status(ctx, dial, r.Status); err == nil {
				s.ID, statuses[id] = uint32(id), &s // not the id that the replica claims
			}
		})
	}
	asking.Wait()
	return verdict.Judge(cluster.Epoch.Number, statuses)
}

// reliable counts the linked replicas that can do without this one. A link suffices where the status
// does not answer, because replicas need not reach each other's status ports.
func reliable(linked []uint32, v verdict.Verdict) (n int) {
	for id, r := range v.Replicas {
		if slices.Contains(linked, uint32(id)) && r.Is(verdict.Good, verdict.Muted, verdict.Down) {
			n++
		}
	}
	return n
}

// slot is the time that one replica may take to recover.
func (w *watchdog) slot() time.Duration { return w.period / time.Duration(w.n) }

// next is the start of this replica's first slot after the given time.
func (w *watchdog) next(after time.Time) time.Time {
	since := after.UnixNano() - int64(w.id)*int64(w.slot())
	k := since / int64(w.period) // both are positive, and far from zero
	return time.Unix(0, (k+1)*int64(w.period)+int64(w.id)*int64(w.slot()))
}

// watchdogPoll is the interval at which the time of day is read, as it may be set.
const watchdogPoll = time.Second

// run returns errRecover when a recovery is due, or nil when ctx ends.
func (w *watchdog) run(ctx context.Context) error {
	begin := w.next(w.now())
	tick := time.Tick(min(watchdogPoll, w.slot()/4))
	for receive(ctx, tick) {
		now := w.now()
		if begin.Sub(now) > w.period { // the clock was set back
			begin = w.next(now)
		}
		if now.Before(begin) {
			continue
		}
		linked := w.linked(ctx)
		if !w.due(now, begin, linked) {
			if now.Sub(begin) >= w.slot() { // this slot belongs to another
				begin = w.next(now)
				if !w.enough(linked) { // otherwise the process was stopped, or the clock set
					w.putOff++
					w.log.Warn("proactive recovery put off: another replica is down or faulty, and without this one too the file system would stop; bring the other one back",
						"replica", w.id, "next", begin, "linked", linked, "put off", w.putOff, "at most", putOffMost)
				}
			}
			continue
		}
		w.log.Info("proactive recovery: restarting", "replica", w.id, "period", w.period)
		return errRecover
	}
	return nil
}

// due reports whether to restart in the slot that has begun. For half a slot it waits for all
// replicas. Then those that are there must suffice without this one, unless that has been so for
// putOffMost periods.
func (w *watchdog) due(now, begin time.Time, linked int) bool {
	into := now.Sub(begin)
	switch {
	case into < 0 || into >= w.slot()*3/4: // too late to finish within the slot
		return false
	case linked == w.n-1:
		return true
	case into < w.slot()/2:
		return false
	default:
		return w.enough(linked) || w.putOff >= putOffMost
	}
}

// enough reports whether that many replicas can go on alone: 2f+1 of 3f+1.
func (w *watchdog) enough(linked int) bool { return linked >= w.n-(w.n-1)/3 }

// ExecSelf replaces this process with a new one: same program, arguments and process id. It returns
// only if that fails. No deferred function runs, so the store must be closed.
func ExecSelf(log *slog.Logger, ended error) error {
	self, err := os.Executable()
	if err == nil {
		log.Debug("proactive recovery", "program", self, "ended", ended)
		err = syscall.Exec(self, os.Args, os.Environ())
	}
	return fmt.Errorf("proactive recovery: restarting %s: %w; start this replica by hand", self, err)
}
