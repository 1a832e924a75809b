package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"bfsd/internal/admin/membership"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

type memberListCmd struct {
	configFlag
	Timeout time.Duration `default:"2s" help:"How long to wait for each replica (${default})."`
	JSON    bool          `name:"json" help:"Print the result as one JSON object."`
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
	fmt.Fprintf(p.stdout, "epoch %d: %s\n", l.Epoch, groupText(len(l.Replicas), l.Tolerates))
	table := terminal.NewTable(p.stdout, "replica", "peer", "NFS", "status page", "state")
	for _, m := range l.Replicas {
		table.Row(m.ID, m.Peer, cmp.Or(m.NFS, "-"), cmp.Or(m.Status, "-"), cmp.Or(m.Problem, "works"))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if c := l.Change; c != nil {
		stage := map[bool]string{false: "planned", true: "ordered"}
		fmt.Fprintf(p.stdout, "\nepoch %d is %s, with %s\n", l.Epoch+1, stage[c.Ordered], terminal.Count(c.Replicas, "replica"))
		for _, n := range c.Newcomers {
			fmt.Fprintf(p.stdout, "new replica %d  %s  %s\n", n.ID, n.Peer, n.Progress())
		}
	}
	if l.Unfinished != "" {
		fmt.Fprintf(p.stdout, "\nnot finished: %s\n", terminal.Printable(l.Unfinished))
	}
	return nil
}
