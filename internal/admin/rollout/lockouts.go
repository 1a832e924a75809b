package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/core/fsop"
)

const lockoutQuestion = "The new defaults may lock out the hosts above. Ports count from each front end's restart. " +
	"The export policy stays as it is, and holds the feature level back, until you decide."

// firstUnreservedPort is the first that any user may open.
const firstUnreservedPort = 1024

// announceLockouts lists whom an upgrade would lock out, and asks. It comes before the first restart,
// because a refused mount drops what it has not written.
func (d *deployment) announceLockouts(ctx context.Context) error {
	upgraded := those(d.members, (*member).getsClosedDefaults)
	if len(upgraded) == 0 || d.Lockouts == nil {
		return nil
	}
	var found []doctor.Finding
	if d.report.Verdict.Serves() && d.report.Level() < uint32(fsop.RulesClosed) {
		found = d.Lockouts(d.report)
	}
	listeners := d.report.Listeners(d.file)
	var ports []doctor.Finding
	for _, m := range upgraded {
		finding, l := doctor.PortFinding(m.name), listeners[m.name]
		hosts := m.unreservedClients()
		servesOthers := (m.role == roleGateway && l.OnNetwork) || slices.Contains(found, finding) || len(hosts) > 0
		if !servesOthers || !l.AnyPort || m.acceptsAnyPort() {
			continue
		}
		if len(hosts) > 0 {
			finding.What += ". These hosts do so now: " + strings.Join(hosts, ", ")
		}
		ports = append(ports, finding)
	}
	found = append(slices.DeleteFunc(found, func(f doctor.Finding) bool { return f.Code == doctor.AnyPort }), ports...)
	for _, f := range found {
		fmt.Fprintf(d.Out, "%s\n\n", strings.TrimSpace(f.String()))
	}
	if d.DryRun || len(found) == 0 {
		return nil
	}
	err := interruptibly(ctx, func() error { return d.Confirm(lockoutQuestion) })
	d.lacksConsent = err != nil && ctx.Err() == nil
	return err
}

// getsClosedDefaults reports whether a running front end restarts with another program, which may
// be the first with fsop.RulesClosed. The release of a program for another processor is unknown.
func (m *member) getsClosedDefaults() bool {
	earlier := m.release.before(firstWithLevel[uint32(fsop.RulesClosed)])
	return m.role != roleMirror && m.runs() && m.awaits(install) && m.changesProgram() && !earlier
}

// unreservedClients returns the other hosts that are connected from ports which any user may open.
func (m *member) unreservedClients() (hosts []string) {
	for _, client := range m.nfsClients() {
		if client.Port() >= firstUnreservedPort {
			hosts = append(hosts, client.Addr().String())
		}
	}
	return slices.Compact(hosts)
}
