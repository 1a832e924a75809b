package rollout

import (
	"context"
	"slices"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/statuspage"
	"bfsd/replica/observe"
)

const answerTimeout = 2 * time.Second

// survey asks the replicas and the newcomers. A change of the replicas during a run leaves them all
// outside the report's epoch, so that no further one is stopped.
func (d *machines) survey() doctor.Report {
	for _, m := range d.members {
		if m.joins && m.runs() {
			m.joinFaults = d.newcomerFaults(m)
		}
	}
	return doctor.Ask(d.ctx, d.cluster, answerTimeout)
}

// needed says why the cluster cannot do without a replica now; nil if it can.
func needed(report doctor.Report, id uint32) []string {
	v := &report.Verdict
	if report.Change != nil && report.Change.Ordered {
		return []string{"the replicas are being changed"}
	}
	servesWithoutIt := v.Serves() && !v.Replicas[id].Is(verdict.Good) && len(v.Limits) == 0
	if v.Spare > 0 || servesWithoutIt {
		return nil
	}
	return append(v.Reasons(), "calls would wait (--pause allows that)")
}

// unready says why a member does not work yet; nil if it does.
func (d *deployment) unready(m *member) []string {
	switch {
	case m.joins:
		return m.joinFaults
	case m.votes():
		return d.report.Unready([]uint32{m.id}, m.goal)
	case connected(d.report, m):
		return nil
	case m.role == roleMirror && (m.ranWithKey || len(m.secrets) == 0): // its next run may be minutes away
		return nil
	}
	return []string{"the replicas have no connection from it"}
}

func (d *machines) newcomerFaults(m *member) []string {
	ctx, cancel := context.WithTimeout(d.ctx, answerTimeout)
	defer cancel()
	status, err := statuspage.Status(ctx, nil, m.replica.Status)
	if err != nil && ctx.Err() != nil {
		return []string{"its status port does not answer within " + answerTimeout.String()}
	}
	if err != nil {
		return []string{terminal.Printable(err.Error())}
	}
	if !status.Joins() && status.EpochNumber() <= d.file.Epoch.Number {
		return []string{"it does not answer as a newcomer"}
	}
	return nil
}

// connected reports whether f+1 replicas have a connection from a gateway, or have had one from a mirror.
func connected(report doctor.Report, m *member) bool {
	return report.Vouch(func(r *doctor.Replica) bool {
		if m.role == roleGateway {
			return slices.ContainsFunc(r.Gateways, func(g observe.Gateway) bool { return g.ID == m.id })
		}
		return slices.ContainsFunc(r.Releases, func(c observe.ClientRelease) bool { return slices.Contains(c.Clients, m.id) })
	})
}

// mayRaiseLevel reports whether the start of a replica may be the last that a new feature level
// waits for. No single replica's word rules that out.
func (d *deployment) mayRaiseLevel(m *member) bool {
	report := d.report
	awaited := report.Vouch(func(r *doctor.Replica) bool {
		return r.FeatureLevel != nil && slices.Contains(r.FeatureLevel.Awaited, m.id)
	})
	upgraded := m.changesProgram() && (m.runs() || m.host.has("store"))
	if !upgraded && (m.runs() || !awaited) {
		return false
	}
	holdsBack := func(id uint32) bool {
		if id == m.id || int64(id) >= int64(len(report.Replicas)) {
			return false
		}
		r := &report.Replicas[id]
		return r.Up && (r.FeatureLevel == nil || r.FeatureLevel.Supported <= r.FeatureLevel.InForce)
	}
	return !report.Vouch(func(r *doctor.Replica) bool {
		return holdsBack(r.ID) || (r.FeatureLevel != nil && slices.ContainsFunc(r.FeatureLevel.Awaited, holdsBack))
	})
}
