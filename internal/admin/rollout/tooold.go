package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

// A cluster that is doctor.Report.TooOld cannot serve with replicas of two releases. So all replicas
// stop before the first one starts with the new program, and the clients follow them.

const stoppedUpgradeQuestion = "All replicas stop now, and users' calls wait until they have started with the new program. " +
	"From then on, the old release cannot run this cluster."

var errNeedsPause = exit.With(exit.Usage, errors.New("stopped before the first change, because "+doctor.TooOldText))

// isTooOld also recognises a cluster whose replicas are down, by the programs of f+1 hosts.
func (d *deployment) isTooOld() bool {
	hasOldStore := func(m *member) bool {
		return d.hasOurCluster(m) && m.host.has("store") && m.installed().before(oldestDeployed)
	}
	belowFloor := d.report.Level() < uint32(fsop.LevelOldest)
	return d.report.TooOld() || (belowFloor && len(those(d.voters(), hasOldStore)) > d.file.F())
}

// checkOldClients refuses new replicas while they would leave a client without a link.
func (d *deployment) checkOldClients() {
	old, _ := d.report.OldClients(d.file)
	isOld := func(m *member) bool { return m.role != roleReplica && slices.Contains(old, m.id) }
	for _, m := range d.members {
		runsOld := m.role != roleReplica && m.runs() && d.hasOurCluster(m) && m.installed().before(oldestLinked)
		m.losesLink = isOld(m) || runsOld
	}
	dropsOldLinks := func(m *member) bool { return m.changesProgram() && !m.release.before(firstWithoutOldLinks) }
	if !slices.ContainsFunc(d.voters(), dropsOldLinks) {
		return
	}
	leftOut := those(d.others, isOld)
	gateways := those(leftOut, func(m *member) bool { return m.role == roleGateway })
	for _, m := range leftOut {
		switch {
		case m.role == roleGateway:
			d.object("the gateway %s would lose its link: the new replicas need release %v or later there. Stop it until you have upgraded it, or deploy it, too:\n    %s",
				m.name, oldestLinked, d.commandWith(gateways...))
		case !m.skipped: // replicas before 0.10 cannot learn of its upgrade
			d.object("the mirror or backup job with the key %s would lose its link: at its last run, its release was before %v. "+
				"Give its machine the new program, and add --skip %s. For a mirror, type instead:\n    %s",
				m.name, oldestLinked, terminal.Quote(m.name), d.commandWith(append(gateways, m)...))
		}
	}
}

// commandWith returns the command that deploys this run's members, the replicas that it does not
// skip, and some more.
func (d *deployment) commandWith(more ...*member) string {
	var names []string
	skip := slices.Clone(d.Skip)
	for _, m := range d.members {
		names = append(names, m.argument())
	}
	for _, m := range d.others {
		if slices.Contains(more, m) || (m.votes() && !m.skipped) {
			names = append(names, m.argument())
			skip = slices.DeleteFunc(skip, m.isNamed)
		}
	}
	return d.command(names, skip, d.Pause)
}

// unknowns lists what the replicas of a cluster that is too old do not tell.
func (d *deployment) unknowns() (found []doctor.Finding) {
	_, unseen := d.report.OldClients(d.file)
	var names []string
	for _, m := range d.others {
		if m.role != roleReplica && slices.Contains(unseen, m.id) {
			names = append(names, m.name)
		}
	}
	if len(names) > 0 {
		found = append(found, doctor.Finding{
			About: "clients", What: "the replicas do not tell whether these are in use, and with which release: " + strings.Join(names, ", "),
			Advice: fmt.Sprintf("One with a release before %v loses its link, and its mounts wait until you upgrade it: bfsd deploy NAME=HOST", oldestLinked),
		})
	}
	if !d.canReadPolicy() {
		found = append(found, doctor.Finding{
			About: "export policy", What: "this program cannot read it from these replicas, so any list below has only front ends that are open or in use",
			Advice: "The policy stays as it is. After the restart, this command lists whom the new defaults would lock out, and the feature level waits for your decision.",
		})
	}
	return found
}

func (d *deployment) canReadPolicy() bool { return d.report.Verdict.Serves() && !d.report.Unlinkable() }

// askToStopAll gets the consent to a pause and to the new feature level. A person's answer stands
// for --pause, but --yes does not: a script may be written for upgrades without an outage.
func (d *deployment) askToStopAll(ctx context.Context, lockouts string) error {
	if d.Yes && !d.Pause {
		d.lacksConsent = true
		return errNeedsPause
	}
	err := d.ask(ctx, stoppedUpgradeQuestion+lockouts)
	if err != nil {
		return err
	}
	d.Pause = true
	d.agreed[askToRaise] = true
	return nil
}
