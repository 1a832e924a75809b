package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

type doctorCmd struct {
	configFlag
	ID      *uint32       `name:"id" placeholder:"I" help:"This machine runs replica I: check its key, ports and disk too."`
	Dir     string        `placeholder:"DIR" nonempty:"" help:"Its data directory (default: the one with which it last ran here, or replica-I beside cluster.toml)."`
	JSON    bool          `name:"json" help:"Print one JSON object instead of text."`
	Codes   bool          `help:"Begin each line of a finding with its stable code, or - if it has none."`
	Timeout time.Duration `default:"2s" help:"How long to wait for each answer (${default})."`
	keyFlags
}

func (doctorCmd) Help() string {
	return `Checks the configuration, the connection to every replica, the state that replicas report of themselves and each other, their clocks and their builds. --id adds the key, ports and disk of that replica on this machine; --key without --id adds that key. Nothing is changed, except that changes of the replicas are noted beside cluster.toml; the disk is tested with a temporary file.
Exit code 0: nothing is wrong, though there may be warnings; 6: something is wrong; 1: the checks could not run.`
}

func (c doctorCmd) Run(p *process) error {
	options := doctor.Options{Config: c.Config, ID: c.ID, Dir: c.Dir, Key: c.Key, PassphraseFile: c.PassphraseFile, Timeout: c.Timeout, Build: buildName()}
	if c.ID == nil && c.Key == "" { // a member's machine has no operator's key
		flags := operatorFlags{configFlag: c.configFlag, Timeout: examineTime, keyFlags: c.keyFlags}
		options.Lockouts = func(report doctor.Report) []doctor.Finding { return flags.upgradeFindings(p, report) }
	}
	result, err := doctor.Examine(p.ctx, options)
	if err != nil {
		return err
	}
	if !c.JSON {
		c.print(p, result.Findings)
		if result.Health != nil {
			fmt.Fprintf(p.stdout, "\n%v\n", result.Health)
		}
		printCounts(p, result.Findings)
	} else if err := p.printJSON(result); err != nil {
		return err
	}
	return failedChecks(result.Findings)
}

func (c doctorCmd) print(p *process, findings []doctor.Finding) {
	for _, f := range findings {
		code := ""
		if c.Codes {
			code = cmp.Or(f.Code, "-") + " "
		}
		fmt.Fprintf(p.stdout, "%s%-8s %s: %s\n", code, f.Severity, f.About, strings.ReplaceAll(f.What, "\n", "\n"+code+"         "))
		if f.Advice != "" {
			fmt.Fprintf(p.stdout, "%s         → %s\n", code, strings.ReplaceAll(f.Advice, "\n", "\n"+code+"           "))
		}
	}
}

func bySeverity(findings []doctor.Finding) map[doctor.Severity]int {
	count := map[doctor.Severity]int{}
	for _, f := range findings {
		count[f.Severity]++
	}
	return count
}

func printCounts(p *process, findings []doctor.Finding) {
	count := bySeverity(findings)
	fmt.Fprintf(p.stdout, "\n%d wrong, %s, %d ok\n", count[doctor.Wrong], terminal.Count(count[doctor.Warning], "warning"), count[doctor.Fine])
}

func failedChecks(findings []doctor.Finding) error {
	if n := bySeverity(findings)[doctor.Wrong]; n > 0 {
		return exit.With(exit.Unwell, fmt.Errorf("%d of %s failed", n, terminal.Count(len(findings), "check")))
	}
	return nil
}
