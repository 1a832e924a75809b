package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

type statusCmd struct {
	configFlag
	JSON     bool          `name:"json" help:"Print one JSON object instead of a table."`
	Watch    bool          `help:"Refresh until Ctrl-C: in place in a terminal, else one line each time (with --json: one object)."`
	Interval time.Duration `default:"1s" placeholder:"TIME" help:"How often, with --watch (${default})."`
	Timeout  time.Duration `default:"2s" help:"How long to wait for a replica's answer."`
	Token    bool          `help:"Only print the token with which Prometheus or a browser on another host sees names at the status addresses."`
}

func (statusCmd) Help() string {
	return `Asks each replica at its status address, and warns if this machine cannot reach its peer address, which gateways and operators' commands need. A faulty replica may report anything, so trust only values that 2f+1 agree on.
Exit code 0: 2f+1 replicas work together, so the file system works; 4: it is unavailable, or depends on a replica that is accused of lying (a pause gets four times --timeout to end), or another cluster answers, or the replicas' names cannot be looked up; 1: the replicas have changed, and this machine cannot follow, or an upgrade awaits bfsd export-policy upgrade, or files await bfsd handles renew. With --watch it is 0.`
}

func (c statusCmd) Run(p *process) error {
	if c.Token {
		return c.printToken(p)
	}
	observer, err := doctor.Observe(c.Config)
	if err != nil {
		return err
	}
	if c.Watch {
		return c.watch(p, observer)
	}
	cluster, report := observer.Settled(p.ctx, c.Timeout)
	if c.JSON {
		if err := p.printJSON(report); err != nil {
			return err
		}
	} else if err := report.Print(p.stdout, cluster, c.Config); err != nil {
		return fmt.Errorf("printing the status: %w", err)
	}
	quorum, answering := cluster.Quorum(), report.Answering()
	start := report.HowToStart(c.Config)
	switch {
	case report.Stale(cluster.F()):
		return fmt.Errorf("the cluster's health is unknown, because its replicas have changed. %s", doctor.StaleAdvice)
	case answering < quorum && start != "":
		return exit.With(exit.NoQuorum, fmt.Errorf(
			"%d of %d replicas answer, %d are needed; start the others with: %s", answering, cluster.N(), quorum, start))
	case !report.Verdict.Serves():
		return exit.With(exit.NoQuorum, fmt.Errorf(
			"%s: %s; for advice: bfsd doctor --config %s", report.Verdict.Standstill(), strings.Join(report.Verdict.Reasons(), "; "), terminal.Quote(c.Config)))
	}
	if report.Held() {
		return fmt.Errorf("%s. Decide with:\n  %s", doctor.HeldText, doctor.UpgradeCommand(c.Config))
	}
	if found := report.ComputableHandles(cluster, c.Config); found != nil && found.Severity == doctor.Wrong {
		return fmt.Errorf("%s. %s", found.What, found.Advice)
	}
	return nil
}

// watch prints the status repeatedly until the process is told to stop: in place in a terminal, else one line or JSON
// object each time.
func (c statusCmd) watch(p *process, observer *doctor.Observer) error {
	inPlace := isTerminal(p.stdout) && !c.JSON
	return p.watch(c.Interval, inPlace, func(out *bytes.Buffer) error {
		cluster, report := observer.Survey(p.ctx, c.Timeout)
		switch {
		case c.JSON:
			return terminal.PrintJSON(out, report, "")
		case inPlace:
			return report.Print(out, cluster, c.Config)
		}
		fmt.Fprintf(out, "%s %s\n", time.Now().Format(time.RFC3339), report.Line(cluster))
		return nil
	})
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
