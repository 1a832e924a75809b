package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/server/activity"
	"bfsd/internal/server/statuspage"
)

type topCmd struct {
	configFlag
	JSON     bool          `name:"json" help:"Print the result as one JSON object."`
	Watch    bool          `help:"Refresh until Ctrl-C, also without a terminal: one table each time (with --json: one object on a line)."`
	Interval time.Duration `default:"1s" placeholder:"TIME" help:"How often to refresh (${default})."`
	Timeout  time.Duration `default:"2s" help:"How long to wait for a replica's answer."`
}

func (topCmd) Help() string {
	return `Shows the calls and bytes a second that have reached the replicas in the last five seconds, by client host. Reads from a cache do not count; a server-side copy counts as written. The machine - stands for a front end's own calls, a command or a Go program. The command needs no key. It refreshes on a terminal, and otherwise prints once.

Exit code 4: fewer than 2f+1 replicas give their counts. While it refreshes, it waits for them instead.`
}

func (c topCmd) Run(p *process) error {
	if c.Timeout <= 0 {
		return errNoTimeout
	}
	observer, err := doctor.Observe(c.Config)
	if err != nil {
		return err
	}
	if c.Watch || (isTerminal(p.stdout) && !c.JSON) {
		return c.watch(p, observer)
	}
	top, err := c.ask(p, observer)
	if err != nil {
		return err
	}
	if c.JSON {
		return p.printJSON(top)
	}
	_, err = io.WriteString(p.stdout, c.table(top))
	return err
}

func (c topCmd) ask(p *process, observer *doctor.Observer) (statuspage.Top, error) {
	cluster, top, ok := observer.Top(p.ctx, c.Timeout)
	if ok || p.ctx.Err() != nil {
		return top, p.ctx.Err()
	}
	return top, exit.With(exit.NoQuorum, fmt.Errorf("%d of %d replicas give their counts, %d are needed:\n%s\nFor advice: bfsd doctor --config %s",
		cluster.N()-len(top.Missing), cluster.N(), cluster.Quorum(), strings.Join(top.Missing, "\n"), terminal.Quote(c.Config)))
}

// watch outlasts an outage.
func (c topCmd) watch(p *process, observer *doctor.Observer) error {
	inPlace := isTerminal(p.stdout) && !c.JSON
	return p.watch(c.Interval, inPlace, func(out *bytes.Buffer) error {
		if inPlace {
			out.WriteString(c.screen(p, observer))
			return nil
		}
		top, err := c.ask(p, observer)
		switch {
		case err == nil && c.JSON:
			return terminal.PrintJSON(out, top, "")
		case err == nil:
			fmt.Fprintf(out, "%s\n%s\n", time.Now().Format(time.RFC3339), c.table(top))
		case p.ctx.Err() == nil:
			p.tell(err.Error())
		}
		return nil
	})
}

// screen returns as many rows as fit, since the busiest would scroll away first.
func (c topCmd) screen(p *process, observer *doctor.Observer) string {
	top, err := c.ask(p, observer)
	if err != nil {
		return err.Error() + "\n"
	}
	_, height, _ := term.GetSize(int(p.stdout.(*os.File).Fd()))
	if height > 0 {
		otherLines := 10 + 2*len(top.Missing) // reasons and advice may wrap
		top.Rates = top.First(max(1, height-otherLines))
	}
	return c.table(top)
}

func (c topCmd) table(top statuspage.Top) string {
	var out strings.Builder
	table := terminal.NewTable(&out, "gateway", "machine", "changes/s", "locks/s", "reads/s", "written/s", "read/s")
	row := func(gateway, machine string, n activity.Counts) {
		table.Row(gateway, machine, fmt.Sprintf("%.1f", n.Changes), fmt.Sprintf("%.1f", n.Locks), fmt.Sprintf("%.1f", n.Reads),
			terminal.Size(uint64(n.WrittenBytes)), terminal.Size(uint64(n.ReadBytes)))
	}
	for _, r := range top.Rows {
		row(terminal.Quote(r.Gateway), terminal.Quote(cmp.Or(r.Machine, "-")), r.Counts)
	}
	if top.Others != (activity.Counts{}) {
		row("(others)", "-", top.Others)
	}
	_ = table.Flush() // a Builder does not fail
	out.WriteString("\n")
	for _, reason := range top.Missing {
		fmt.Fprintf(&out, "Without %s\n", reason)
	}
	fmt.Fprintf(&out, "For users: bfsd audit log --summary --since 5m --config %s\n", terminal.Quote(c.Config))
	fmt.Fprintf(&out, "For locked files: bfsd lock list --config %s\n", terminal.Quote(c.Config))
	return out.String()
}
