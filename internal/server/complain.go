package server

import (
	"context"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/replica/client"
	"bfsd/replica/transport"
)

const (
	lieLasts   = 5 * time.Minute // as in the alert BfsdReplicaLies
	stallLooks = 15              // one a second; a clock would also count a laptop's sleep
)

// complain tells the replicas what only a gateway sees of them, until ctx ends. They pass it on in
// their status, because an operator's machine need not reach any gateway.
func complain(ctx context.Context, front *client.Client) error {
	var links *transport.Transport
	var w witness
	for again := true; again; again = ctxtime.Sleep(ctx, time.Second) {
		stats := front.Stats()
		if now := front.Transport(); now != links { // in a new epoch, a number may be another machine's
			links, w = now, witness{last: stats, lied: map[int]time.Time{}}
		}
		told := w.Complaint
		w.observe(stats, linksOf(front) >= front.Cluster().Quorum(), time.Now())
		if w.Complaint != told {
			if err := links.Complain(w.Complaint); err != nil {
				return err
			}
		}
	}
	return nil
}

// witness derives a complaint from a client's counters.
type witness struct {
	transport.Complaint

	last    client.Stats
	lied    map[int]time.Time // when each replica last did
	waiting int               // looks in a row at calls without a result
}

func (w *witness) observe(stats client.Stats, linked bool, now time.Time) {
	for id := range min(len(stats.Replicas), len(w.last.Replicas)) {
		switch is, was := stats.Replicas[id], w.last.Replicas[id]; {
		case is.Contradicted > was.Contradicted:
			w.Liars |= 1 << id
			w.lied[id] = now
		case is.Matched > was.Matched && now.Sub(w.lied[id]) > lieLasts: // idleness clears nobody
			w.Liars &^= 1 << id
		}
	}
	w.waiting++
	if !linked || stats.InFlight == 0 || stats.Completed > w.last.Completed {
		w.waiting = 0
	}
	w.Stalled, w.last = w.waiting >= stallLooks, stats
}
