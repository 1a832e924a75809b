package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/admin/rollout"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

type deployCmd struct {
	Members []string `arg:"" optional:"" name:"member[=host]" nonempty:"" help:"replica-I, or the name of a gateway or of a mirror's backup client. The host may be USER@HOST, and is remembered (default: all members with a known host)."`
	configFlag
	DryRun        bool          `help:"Check the hosts, and print the plan."`
	User          string        `name:"ssh-user" placeholder:"NAME" nonempty:"" help:"Log in as this user, who is root or may use sudo without a password; it is remembered (default: as ssh is configured)."`
	Skip          []string      `placeholder:"MEMBER" nonempty:"" help:"Leave these members out."`
	Program       []string      `placeholder:"FILE" sep:"none" nonempty:"" help:"Send this program to the hosts with its CPU architecture (default: this one)."`
	Yes           bool          `help:"Do not ask before an upgrade that may lock hosts out, before the feature level rises, before --restore ends a cluster, or before an outage while the command needs files on NFS."`
	Pause         bool          `help:"Let users' calls wait: stop all replicas for settings or an upgrade that need it, or restart one while another is missing."`
	Restore       bool          `help:"Let a cluster that was restored from a backup take over the hosts of another, whose data is set aside."`
	ReplaceConfig bool          `help:"Replace a host's cluster.toml although it has changed since this directory last deployed there."`
	Timeout       time.Duration `default:"5m" help:"How long a member that starts or catches up may make no progress, and this machine's files may take to respond (${default})."`
	keyFlags
}

func (deployCmd) Help() string {
	return `Installs the program, cluster.toml and each member's own key through ssh, and starts the services. It changes nothing if a host has a problem, and restarts only members that differ, replicas one at a time. Your copy of a key is deleted once its member works, except for a backup key. Repeat an interrupted command. See docs/deploy.md.

  bfsd deploy                      # the replicas
  bfsd deploy desk=desk.example    # a gateway, mounted at /mnt/bfsd

An upgrade needs an operator's key to check whom it would lock out. If the cluster is too old for a rolling upgrade, all replicas must stop together: the command asks, and a script needs --pause --yes.

Exit code 0: the members work; 2: a step needs your consent; 6: all replicas are deployed, but doctor finds something wrong.`
}

var errNoTimeout = exit.With(exit.Usage, errors.New("--timeout: want a time above zero"))

// examineTime covers the waits of doctor for replicas that do not answer.
const examineTime = 30 * time.Second

func (c deployCmd) Run(p *process) error {
	if c.Timeout <= 0 {
		return errNoTimeout
	}
	whole, err := rollout.Run(p.ctx, rollout.Options{
		Config: c.Config, Members: c.Members, Skip: c.Skip, Programs: c.Program, User: c.User,
		DryRun: c.DryRun, Pause: c.Pause, Restore: c.Restore, Yes: c.Yes, Timeout: c.Timeout,
		ReplaceConfig: c.ReplaceConfig,
		Out:           p.stdout, Confirm: func(effect string) error { return c.confirm(p, effect) },
		Caution:  func(risk string) error { return c.caution(p, risk) },
		Lockouts: func(report doctor.Report) []doctor.Finding { return c.lockouts(p, report) },
	})
	if err != nil || c.DryRun {
		return err
	}
	var findings []doctor.Finding
	err = rollout.AccessFiles(p.ctx, "the cluster directory", c.Timeout+examineTime, func() (err error) {
		findings, err = c.examine(p, whole)
		return err
	})
	if err != nil {
		return err
	}
	fmt.Fprintln(p.stdout, "\nbfsd doctor:")
	doctorCmd{}.print(p, slices.DeleteFunc(slices.Clone(findings), func(f doctor.Finding) bool { return f.Severity == doctor.Fine && f.About != "group" }))
	printCounts(p, findings)
	if !whole { // a replica that was left out may be down
		return nil
	}
	return failedChecks(findings)
}

func (c deployCmd) operator() operatorFlags {
	return operatorFlags{configFlag: c.configFlag, Timeout: examineTime, keyFlags: c.keyFlags}
}

// lockouts is rollout.Options.Lockouts.
func (c deployCmd) lockouts(p *process, report doctor.Report) []doctor.Finding {
	found := make(chan []doctor.Finding, 1) // a hung disk leaves its sender behind
	err := rollout.AccessFiles(p.ctx, "the cluster directory", c.Timeout+examineTime, func() error {
		found <- c.operator().upgradeFindings(p, report)
		return nil
	})
	if err != nil {
		return unknownLockouts(err)
	}
	return <-found
}

// examine runs doctor. If the feature level waits for a decision that locks nobody out, it makes that first.
func (c deployCmd) examine(p *process, whole bool) ([]doctor.Finding, error) {
	options := doctor.Options{Config: c.Config, Timeout: 2 * time.Second, ExcuseReplaced: !whole}
	observer, err := doctor.Observe(c.Config)
	if err != nil {
		return nil, err
	}
	_, report := observer.Survey(p.ctx, options.Timeout)
	if report.Held() {
		c.operator().upgradeIfHarmless(p, report)
		options.Lockouts = func(now doctor.Report) []doctor.Finding { return c.operator().upgradeFindings(p, now) }
	}
	result, err := doctor.Examine(p.ctx, options)
	return result.Findings, err
}

// confirm does not take a script's silence for consent, because these steps cannot be undone.
func (c deployCmd) confirm(p *process, effect string) error {
	if c.Yes || (p.attended() && p.confirm(effect) == nil) {
		return nil
	}
	return exit.With(exit.Usage, errors.New("stopped before a step that needs your consent (--yes): "+effect))
}

// caution asks only a person: the risk may be none, and scripts must go on working.
func (c deployCmd) caution(p *process, risk string) error {
	if c.Yes || !p.attended() {
		p.tell("WARNING: " + risk)
		return nil
	}
	if !p.agrees(risk) {
		return exit.With(exit.Usage, errors.New("nothing was changed; if none of these files is on bfsd, repeat the command and answer y"))
	}
	return p.ctx.Err()
}

// deployCommand is the command that other commands print as the next step.
func deployCommand(file string, args ...string) string {
	args = append([]string{"deploy", "--config", file}, args...)
	return terminal.OwnName() + " " + terminal.QuoteAll(args...)
}

// offerDeploy prints a deployCommand, unless the cluster is confined to this machine.
func offerDeploy(p *process, cluster *config.Cluster, purpose, command string) {
	if !onlyHere(cluster) {
		fmt.Fprintf(p.stdout, "%s: %s\n", purpose, command)
	}
}
