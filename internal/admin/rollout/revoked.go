package rollout

import (
	"path/filepath"
	"slices"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

// ForgetHost removes a revoked client from deploy.json, so that no run from this directory logs in
// to its host, which may be a thief's. That holds even while no replica answers.
func ForgetHost(dir string, c *config.Client) error {
	name := filepath.Base(clusterdir.Client(dir, c))
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	n, err := loadNotes(dir)
	if err != nil || n.Members[name] == nil {
		return err
	}
	delete(n.Members, name)
	return writeNotes(dir, n.encode())
}

// leaveOutRevoked drops the clients that the replicas have revoked, and that this directory still
// knows: cluster.toml keeps one that an [[export]] names, and another operator may have revoked it.
func (d *deployment) leaveOutRevoked() {
	revoked := func(m *member) bool { return m.role != roleReplica && d.report.Revoked(m.id) }
	for _, m := range those(d.members, revoked) {
		if len(d.Members) == 0 {
			d.sayf(m, "revoked, so it is left out")
			continue
		}
		add := "gateway add"
		if m.backup {
			add = "backup add-key"
		}
		d.object("%s is revoked for good. To let its host return, first make a new key: bfsd %s %[1]s", m.name, add)
	}
	d.members = slices.DeleteFunc(d.members, revoked)
}
