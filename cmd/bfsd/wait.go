package main

import (
	"fmt"
	"strings"
	"time"

	"bfsd/internal/doctor"
	"bfsd/internal/exit"
	"bfsd/internal/terminal"
	"bfsd/replica/config"
)

type waitCmd struct {
	Config  string        `default:"${config}" env:"BFSD_CONFIG" placeholder:"FILE" help:"The cluster's cluster.toml (default: the first in ., bfsd-data, cluster and /etc/bfsd)."`
	ID      []uint32      `name:"id" placeholder:"I" help:"Wait for only these replicas (default: all)."`
	Timeout time.Duration `default:"5m" help:"Give up after this time (${default})."`
}

func (waitCmd) Help() string {
	return `For scripts that restart replicas one at a time: returns when it is safe to restart the next. Then each of the replicas is up, is linked to a quorum, votes, replies to clients, and has committed everything that the group had when the command began; and 2f+1 replicas are in the same active view.
Exit code 0: all of that holds; 1: it took longer than --timeout, and the message says what is missing.`
}

const waitPoll = 200 * time.Millisecond

func (c waitCmd) Run(p *process) error {
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	wanted := c.ID
	for _, id := range wanted {
		if int64(id) >= int64(cluster.N()) {
			return exit.With(exit.Usage, fmt.Errorf("--id %d: the cluster has replicas 0 to %d", id, cluster.N()-1))
		}
	}
	if len(wanted) == 0 {
		for _, r := range cluster.Replicas {
			wanted = append(wanted, uint32(r.ID))
		}
	}
	over := time.NewTimer(c.Timeout)
	defer over.Stop()
	poll := time.NewTicker(waitPoll)
	defer poll.Stop()
	var goal *uint64
	said := !isTerminal(p.stderr)
	for {
		report := doctor.Ask(p.ctx, cluster, 2*time.Second)
		if seq, ok := report.Committed(cluster.F()); ok && goal == nil {
			goal = &seq
		}
		missing := []string{fmt.Sprintf("fewer than %d of %d replicas answer; to see which: bfsd status --config %s", 2*cluster.F()+1, cluster.N(), terminal.Quote(c.Config))}
		if goal != nil {
			missing = report.Unready(wanted, *goal, cluster.F())
		}
		if len(missing) == 0 {
			return nil
		}
		if !said {
			fmt.Fprintf(p.stderr, "waiting up to %v: %s\n", c.Timeout, strings.Join(missing, "; "))
			said = true
		}
		select {
		case <-poll.C:
		case <-p.ctx.Done():
			return p.ctx.Err()
		case <-over.C:
			return fmt.Errorf("waited %v, and %s", c.Timeout, strings.Join(missing, "; "))
		}
	}
}
