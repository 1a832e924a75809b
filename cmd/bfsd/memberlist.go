package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"bfsd/internal/admin/membership"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

type memberListCmd struct {
	Config  string        `default:"${config}" env:"BFSD_CONFIG" placeholder:"FILE" help:"The cluster's cluster.toml (default: the first in ., bfsd-data, cluster, bfsd-cluster and /etc/bfsd)."`
	Timeout time.Duration `default:"2s" help:"How long to wait for each replica (${default})."`
	JSON    bool          `name:"json" help:"Print one JSON object instead of a table."`
}

func (c memberListCmd) Run(p *process) error {
	l, err := membership.List(p.ctx, c.Config, c.Timeout)
	if err != nil {
		return err
	}
	if c.JSON {
		err = p.printJSON(l)
	} else {
		err = printListing(p, l)
	}
	if up := slices.DeleteFunc(l.Replicas, func(m membership.Member) bool { return !m.Up }); err == nil && len(up) <= 2*l.Tolerates {
		return exit.With(exit.NoQuorum, errors.New("too few replicas answer, so this list may be outdated"))
	}
	return err
}

func printListing(p *process, l *membership.Listing) error {
	w := tabwriter.NewWriter(p.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "epoch %d: %d replicas (%d may be faulty)\nreplica\tpeer\tNFS\tstatus page\tstate\n", l.Epoch, len(l.Replicas), l.Tolerates)
	for _, m := range l.Replicas {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\n", m.ID, m.Peer, cmp.Or(m.NFS, "-"), cmp.Or(m.Status, "-"), cmp.Or(m.Problem, "works"))
	}
	if c := l.Change; c != nil {
		stage := map[bool]string{false: "planned", true: "ordered"}
		fmt.Fprintf(w, "\nepoch %d is %s, with %d replicas\n", l.Epoch+1, stage[c.Ordered], c.Replicas)
		for _, n := range c.Newcomers {
			fmt.Fprintf(w, "new replica %d\t%s\t%s\n", n.ID, n.Peer, n.Progress())
		}
	}
	if l.Unfinished != "" {
		fmt.Fprintf(w, "\nnot finished: %s\n", terminal.Printable(l.Unfinished))
	}
	return w.Flush()
}
