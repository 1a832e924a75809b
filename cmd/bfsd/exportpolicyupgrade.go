package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
)

type exportPolicyUpgradeCmd struct {
	Keep  []string `name:"keep-hosts" sep:"none" nonempty:"" placeholder:"FRONT-END[=HOSTS]" help:"These addresses, networks or hosts with certificates keep their rights at this gateway or replica: desk=10.1.0.0/16,10.2.3.4. Without any, its own host does."`
	Force bool     `help:"Lock out hosts that may have mounted. They lose what they have not written yet."`
	yesFlag
	operatorFlags
}

func (exportPolicyUpgradeCmd) Help() string {
	return `An upgraded cluster keeps its feature level until this command has narrowed the entries that give more than they seem to: those without machines, those with networks and no front_ends, and those that bind several gateways to a user. See docs/upgrading.md.

The command lists whom that would lock out, and refuses if they may have mounted. It also works before the replicas are upgraded. bfsd deploy and bfsd up run it if nobody would be locked out.`
}

func (c exportPolicyUpgradeCmd) operate(p *process, o *operator.Operator) error {
	keep := map[string][]string{}
	for _, flag := range c.Keep {
		frontEnd, hosts, _ := strings.Cut(flag, "=")
		keep[frontEnd] = append(keep[frontEnd], strings.Split(strings.ReplaceAll(hosts, " ", ""), ",")...)
	}
	_, err := o.Clients() // fails within --timeout, which a silent replica's status would outlast
	if err != nil {
		return err
	}
	u, err := o.PlanUpgrade(askReplicas(p, o), keep)
	if err != nil {
		return err
	}
	if !u.Needed && len(keep) > 0 {
		return errors.New("the export policy is upgraded already, so nothing has changed: bfsd export-policy allow admits hosts")
	}
	if !u.Needed {
		fmt.Fprintln(p.stdout, "the export policy is upgraded already")
		return nil
	}
	printLockouts(p.stdout, u)
	if !c.Force && slices.ContainsFunc(u.Lockouts, func(l operator.Lockout) bool { return l.InUse() }) {
		return fmt.Errorf("these hosts may have mounted, so nothing has changed. %s\nTo lock them out, add --force instead", keepAdvice(c.Config, u, c.Keep...))
	}
	if len(u.Lockouts) > 0 {
		if err := c.ask(p, "This locks them out. "+keepAdvice(c.Config, u, c.Keep...)); err != nil {
			return err
		}
	}
	return signUpgrade(p, o, u)
}

// keyFlagsOfEnvironment are for commands that have no flags for an operator's key.
func keyFlagsOfEnvironment() keyFlags {
	return keyFlags{PassphraseFile: os.Getenv("BFSD_PASSPHRASE_FILE")}
}

// statusTime is how long a command waits for a replica's status.
const statusTime = 5 * time.Second

func askReplicas(p *process, o *operator.Operator) doctor.Report {
	return doctor.Ask(p.ctx, o.Cluster, statusTime)
}

// signUpgrade puts a decision in force. If the level waits for nothing else, it returns once that has risen.
func signUpgrade(p *process, o *operator.Operator, u *operator.Upgrade) error {
	policy, err := o.Upgrade(u)
	if err != nil {
		return err
	}
	printPolicy(p, policy.Version, len(policy.Exports))
	// The decision holds in any case, so a replica that fails now is no error of this command.
	for end, again := time.After(statusTime), time.Tick(50*time.Millisecond); askReplicas(p, o).Rises(uint32(fsop.LevelClosed)); {
		select {
		case <-again:
		case <-end:
			return nil
		}
	}
	return nil
}

// lockoutText says who would lose rights at a front end.
func lockoutText(l *operator.Lockout) string {
	var who []string
	if l.OwnHost {
		who = append(who, "its own host")
	}
	who = append(who, l.Hosts...)
	if l.Unknown {
		who = append(who, "any other host that mounts it")
	}
	return "would lock out " + strings.Join(who, ", ")
}

func printLockouts(w io.Writer, u *operator.Upgrade) {
	for _, l := range u.Lockouts {
		fmt.Fprintf(w, "%s: the new defaults %s\n", terminal.Printable(l.FrontEnd), lockoutText(&l))
	}
}

// keepAdvice has the command that keeps everybody whom a decision would lock out. kept are its flags so far.
func keepAdvice(file string, u *operator.Upgrade, kept ...string) string {
	var flags []string
	for _, flag := range kept {
		flags = append(flags, "--keep-hosts", flag)
	}
	hint := "To keep them, with the rights that they have"
	for _, l := range u.Lockouts {
		// With an audit log, a front end without known hosts has none that could lose data.
		if l.OwnHost || (len(l.Hosts) == 0 && u.Audited()) {
			flags = append(flags, "--keep-hosts", l.FrontEnd)
		}
		if len(l.Hosts) > 0 {
			flags = append(flags, "--keep-hosts", l.FrontEnd+"="+strings.Join(l.Hosts, ","))
		} else if l.Unknown && !u.Audited() {
			flags = append(flags, "--keep-hosts", l.FrontEnd+"=NETWORK")
		}
		if l.Unknown {
			hint = "Only hosts that have lately changed or locked files are known, so add the others, as in FRONT-END=NETWORK. To keep them, with the rights that they have"
		}
	}
	return hint + ":\n  " + doctor.UpgradeCommand(file, flags...)
}

// upgradeFindings is doctor.Options.Lockouts.
func (c operatorFlags) upgradeFindings(p *process, report doctor.Report) (found []doctor.Finding) {
	o, err := c.open(p)
	var u *operator.Upgrade
	if err == nil {
		defer o.Close()
		u, err = o.PlanUpgrade(report, nil)
	}
	if err != nil {
		return unknownLockouts(err)
	}
	for _, l := range u.Lockouts {
		found = append(found, doctor.Finding{Severity: doctor.Warning, About: "front end " + terminal.Quote(l.FrontEnd), What: "the new defaults " + lockoutText(&l)})
	}
	if len(found) > 0 {
		found[len(found)-1].Advice = keepAdvice(c.Config, u)
	}
	listeners := report.Listeners(o.Cluster)
	for _, name := range slices.Sorted(maps.Keys(listeners)) {
		if listeners[name].AnyPort && slices.Contains(u.Serving, name) {
			found = append(found, doctor.PortFinding(name))
		}
	}
	return found
}

func unknownLockouts(err error) []doctor.Finding {
	return []doctor.Finding{{
		Severity: doctor.Warning, About: "upgrade", What: "whom the new defaults would lock out is unknown: " + terminal.ErrorText(err),
		Advice: "To find out, run bfsd doctor in the directory with an operator's key, and add --passphrase-file FILE if that is encrypted.",
	}}
}

// upgradeIfHarmless signs the decision if it locks nobody out. It only reports a failure: the level
// then stays held, of which doctor tells.
func (c operatorFlags) upgradeIfHarmless(p *process, report doctor.Report) {
	o, err := c.open(p)
	var u *operator.Upgrade
	if err == nil {
		defer o.Close()
		u, err = o.PlanUpgrade(report, nil)
	}
	if err == nil && u.Needed && len(u.Lockouts) == 0 {
		fmt.Fprintln(p.stdout, "\nThe new defaults lock nobody out, so entries without machines now serve each front end's own host.")
		err = signUpgrade(p, o, u)
	}
	if err != nil {
		p.tell("upgrading the export policy: " + terminal.ErrorText(err))
	}
}
