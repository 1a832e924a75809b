package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/terminal"
)

const lockoutQuestion = "The new defaults may lock out the hosts above. Ports count from each front end's restart. " +
	"The export policy stays as it is, and holds the feature level back, until you decide."

// firstUnreservedPort is the first that any user may open.
const firstUnreservedPort = 1024

// announceLockouts lists whom an upgrade would lock out, and asks. It comes before the first restart,
// because a refused mount drops what it has not written.
func (d *deployment) announceLockouts(ctx context.Context) error {
	var unknown []doctor.Finding
	if d.tooOld {
		unknown = d.unknowns()
	}
	found := d.lockouts()
	for _, f := range slices.Concat(unknown, found) {
		fmt.Fprintf(d.Out, "%s\n\n", strings.TrimSpace(f.String()))
	}
	switch {
	case d.DryRun:
		return nil
	case d.tooOld && len(found) > 0:
		return d.askToStopAll(ctx, " "+lockoutQuestion)
	case d.tooOld:
		return d.askToStopAll(ctx, "")
	case len(found) > 0:
		return d.ask(ctx, lockoutQuestion)
	}
	return nil
}

func (d *deployment) ask(ctx context.Context, question string) error {
	err := interruptibly(ctx, func() error { return d.Confirm(question) })
	d.lacksConsent = err != nil && ctx.Err() == nil
	return err
}

// lockouts returns the findings about the export policy, and then those about reserved ports.
func (d *deployment) lockouts() (found []doctor.Finding) {
	upgraded := those(d.members, (*member).getsClosedDefaults)
	if len(upgraded) == 0 || d.Lockouts == nil {
		return nil
	}
	if d.canReadPolicy() && d.report.Level() < uint32(fsop.LevelClosed) {
		found = d.Lockouts(d.report)
	}
	listeners := d.report.Listeners(d.file)
	var ports []doctor.Finding
	for _, m := range upgraded {
		finding := doctor.PortFinding(m.name)
		l, listed := listeners[m.name]
		if !listed && d.tooOld { // replicas before 0.4 list no gateways
			l = doctor.Listener{OnNetwork: m.gatewayOnNetwork(), AnyPort: true}
		}
		hosts := m.clientHosts(firstUnreservedPort)
		servesOthers := (m.role == roleGateway && l.OnNetwork) || slices.Contains(found, finding) || len(hosts) > 0
		if d.tooOld && !d.canReadPolicy() && (servesOthers || d.isOpenReplica(m, l)) {
			servesOthers = true
			found = append(found, m.possibleLockout())
		}
		if !servesOthers || !l.AnyPort || m.acceptsAnyPort() {
			continue
		}
		if len(hosts) > 0 {
			finding.What += ". These hosts do so now: " + strings.Join(hosts, ", ")
		}
		ports = append(ports, finding)
	}
	return append(slices.DeleteFunc(found, func(f doctor.Finding) bool { return f.Code == doctor.AnyPort }), ports...)
}

// isOpenReplica reports whether other hosts use a replica's front end, or all may.
func (d *deployment) isOpenReplica(m *member, l doctor.Listener) bool {
	if !m.votes() {
		return false
	}
	inUse := len(m.nfsClients()) > 0
	if !d.answers(m) {
		return inUse
	}
	said := &d.report.Replicas[m.id]
	openByDefault := said.FeatureLevel == nil && l.OnNetwork // release 0.1, which does not tell
	return inUse || said.OpenNFS || openByDefault
}

// possibleLockout stands in for the finding about a front end while the export policy is unknown.
func (m *member) possibleLockout() doctor.Finding {
	what := "the new defaults may lock out the other hosts that mount it"
	if hosts := m.clientHosts(0); len(hosts) > 0 {
		what += ". These are connected now: " + strings.Join(hosts, ", ")
	}
	return doctor.Finding{
		About: "front end " + terminal.Quote(m.name), What: what,
		Advice: "To keep them, type after this command: bfsd export-policy upgrade --keep-hosts " + terminal.Quote(m.name+"=NETWORK"),
	}
}

// getsClosedDefaults reports whether a running front end restarts with another program, which may
// be the first with fsop.LevelClosed. The release of a program for another processor is unknown.
func (m *member) getsClosedDefaults() bool {
	earlier := m.release.before(firstWithLevel[uint32(fsop.LevelClosed)])
	return m.role != roleMirror && m.runs() && m.awaits(install) && m.changesProgram() && !earlier
}

// clientHosts returns the other hosts that are connected from a port of at least lowest.
func (m *member) clientHosts(lowest uint16) (hosts []string) {
	for _, client := range m.nfsClients() {
		if client.Port() >= lowest {
			hosts = append(hosts, client.Addr().String())
		}
	}
	return slices.Compact(hosts)
}
