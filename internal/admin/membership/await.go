package membership

import (
	"errors"
	"slices"
	"strings"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/ctxtime"
	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

const (
	askTimeout = time.Second // a dead machine costs each look this much
	pollMin    = 20 * time.Millisecond
	pollMax    = time.Second
	tellAfter  = 2 * time.Second
	tellEvery  = 5 * time.Second
)

// lacks is what a command waits for.
type lacks struct {
	faults  []string // end the command if they last for its timeout
	pending []string // take as long as they take
}

// await looks until nothing lacks, and tells the operator what does.
func (r *run) await(look func() (lacks, error)) error {
	began := time.Now()
	sound, tellAt, told := began, began.Add(tellAfter), ""
	for {
		l, err := look()
		text := strings.Join(slices.Concat(l.faults, l.pending), "; ")
		switch {
		case r.ctx.Err() != nil:
			return r.ctx.Err()
		case err != nil || text == "":
			return err
		case len(l.faults) == 0:
			sound = time.Now()
		case time.Since(sound) > r.Timeout:
			return errors.New(strings.Join(l.faults, "\n"))
		}
		if text != told && time.Now().After(tellAt) {
			r.Tell("waiting: " + text)
			tellAt, told = time.Now().Add(tellEvery), text
		}
		if !ctxtime.Sleep(r.ctx, min(pollMin+time.Since(began)/10, pollMax)) {
			return r.ctx.Err()
		}
	}
}

func (r *run) ask(c *config.Cluster) doctor.Report { return doctor.Ask(r.ctx, c, askTimeout) }

// askBoth asks two groups at once, so that a dead machine delays a look only once.
func (r *run) askBoth(now *config.Cluster, next group) (doctor.Report, []doctor.Replica) {
	planned := make(chan []doctor.Replica, 1)
	go func() { planned <- r.askPlanned(next) }()
	return r.ask(now), <-planned
}

// askPlanned also tries the newcomers' peer ports. Their own connections pass a firewall that would
// keep the gateways out after the signed change.
func (r *run) askPlanned(next group) []doctor.Replica {
	answers := r.ask(next.in(r.now())).Replicas
	for _, id := range next.newcomers() {
		if !answers[id].Joins() {
			continue
		}
		if err := resolve.Probe(r.ctx, next[id].Peer, askTimeout); err != nil {
			answers[id].PeerError = terminal.ErrorText(err)
		}
	}
	return answers
}
