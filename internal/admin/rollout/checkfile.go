package rollout

import (
	"os"
	"reflect"
	"slices"

	"bfsd/internal/admin/operator"
	"bfsd/replica/config"
)

const outdatedAdvice = "use the directory from which the cluster was last changed, or copy its cluster.toml and deploy.json here"

// checkCluster compares cluster.toml with what the replicas report.
func (d *deployment) checkCluster() {
	if d.Restore && d.file.Genesis == nil {
		d.object("--restore is for a cluster that bfsd import has made, and %s is of none", d.Config)
	}
	if d.file.Epoch.Number < d.report.Epoch || d.report.Stale(d.cluster.F()) {
		d.object("%s is outdated, because the replicas have changed since: %s", d.Config, outdatedAdvice)
	}
	former, lacking := d.report.CompareClients(d.file)
	switch {
	case len(former) > 0:
		d.object("%s is outdated, because its operator %d has lost its access: %s", d.Config, former[0], outdatedAdvice)
	case len(lacking) > 0 && !d.Overwrite && !operator.Rescuing(d.dir):
		d.object("%s is outdated, because it lacks the clients %v: %s. If you mean to drop them, add --overwrite", d.Config, lacking, outdatedAdvice)
	}
}

// checkFile compares cluster.toml with the one on a host of the same cluster.
func (d *deployment) checkFile(m *member) {
	ours, theirs := d.file, m.host.file
	if m.host.fileDigest == digest(d.text) {
		return
	}
	switch {
	case theirs.Epoch.Number > ours.Epoch.Number || d.hasLaterKey(m):
		d.objectTo(m, "it has later keys, so %s is outdated: %s", d.Config, outdatedAdvice)
	case !d.Overwrite && d.changedElsewhere(m):
		d.objectTo(m, "its cluster.toml did not come from here, so %s may be outdated: %s. If yours is right, add --overwrite", d.Config, outdatedAdvice)
	case !m.host.has("store") && !m.runs() && !m.besideReplica():
	case !reflect.DeepEqual(permanentSettings(ours), permanentSettings(theirs)):
		d.objectTo(m, `seed, rules, genesis, duplicates and durability "memory" cannot change: copy these lines from its /etc/bfsd/cluster.toml`)
	case m.host.has("store") && theirs.Tunables.CheckpointInterval%ours.Tunables.CheckpointInterval != 0:
		d.objectTo(m, "a new checkpoint_interval must divide its present one, %d", theirs.Tunables.CheckpointInterval)
	}
}

func (d *deployment) hasLaterKey(m *member) bool {
	return slices.ContainsFunc(d.file.Clients, func(ours config.Client) bool {
		return slices.ContainsFunc(m.host.file.Clients, func(c config.Client) bool { return c.ID == ours.ID && c.KeyNumber > ours.KeyNumber })
	}) && !operator.Rescuing(d.dir)
}

// changedElsewhere tells an old cluster.toml from an edited one, like a compare-and-swap: the host
// must still have a file that this directory has last seen or installed. The first run knows none.
// Then ours must be the later file, and must not undo settings that another directory has deployed.
func (d *deployment) changedElsewhere(m *member) bool {
	if m.note.Files != nil {
		for _, n := range d.notes.Members { // the members of one machine share the file
			if slices.Contains(n.Files, m.host.fileDigest) {
				return false
			}
		}
		return true
	}
	ours, theirs := d.file, m.host.file
	sameSettings := ours.Durability == theirs.Durability && ours.Tunables == theirs.Tunables &&
		ours.Optimisations == theirs.Optimisations && ours.Recovery == theirs.Recovery
	if m.votes() && m.host.has("stamp") && !sameSettings {
		return true
	}
	info, err := os.Stat(d.Config)
	return err != nil || info.ModTime().Unix() < m.host.number("config-time")
}

func permanentSettings(c *config.Cluster) []any {
	return []any{c.Seed, c.Rules, c.Genesis, c.Limits.Duplicates, c.Durability == config.Memory}
}

// sharedSettings returns those in which two running replicas must not differ.
func sharedSettings(c *config.Cluster) [3]any {
	t, o := c.Tunables, c.Optimisations
	t.ViewChangeTimeoutMS = 0
	t.RequestTimeoutMS = 0
	t.ClockSkewMS = 0
	t.BatchWindow = 0
	o.DigestReplies = false
	o.Piggyback = false
	o.Following = false
	return [3]any{t, o, c.Durability}
}

// clashes reports whether a replica of this cluster on the member's host has other shared settings.
func (d *deployment) clashes(m *member) bool {
	theirs := m.host.file
	return theirs != nil && theirs.ID == d.file.ID && !m.joins && m.host.has("replica") && sharedSettings(theirs) != sharedSettings(d.file)
}

// toStopTogether lists the replicas that must all stop before any starts with the new settings. Up
// to f are stragglers, or liars, and restart like any other.
func (d *deployment) toStopTogether() []*member {
	clashing := those(d.voters(), func(m *member) bool { return m.runs() && d.clashes(m) })
	if len(clashing) <= d.file.F() {
		return nil
	}
	return clashing
}

// checkRestarts refuses a plan that would stop the file system, or could only wait.
func (d *deployment) checkRestarts() {
	voters := d.voters()
	absent := 0
	for _, r := range d.report.Replicas {
		if r.Error != "" && !slices.ContainsFunc(voters, func(m *member) bool { return m.id == r.ID }) {
			absent++
		}
	}
	together := d.toStopTogether() != nil
	restarts := slices.ContainsFunc(voters, func(m *member) bool { return m.runs() && d.differs(m) && d.foreignCluster(m) == "" })
	switch {
	case slices.ContainsFunc(d.members, d.clashes) && len(voters)+absent < d.file.N():
		d.object("cluster.toml changes settings that all replicas must share: deploy all replicas")
	case (together || d.Pause) && d.file.Durability == config.Memory:
		d.object("with durability memory, all files are lost if too many replicas stop: export and import the files instead")
	case together && !d.Pause:
		d.object("cluster.toml changes settings for which all replicas must stop together, while calls wait: add --pause")
	case restarts && absent >= d.file.F() && !d.Pause:
		d.object("a restart would leave no quorum, because %d of %d replicas are down and left out: bring them back, or let calls wait with --pause", absent, d.file.N())
	case absent > d.file.F() && len(voters) < len(d.members):
		d.object("%d of %d replicas do not answer: start them first, with bfsd deploy", absent, d.file.N())
	}
}
