package e2e

import (
	"path/filepath"
	"regexp"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// A machine that has mounted runs the commands of a further machine add.
func TestLinuxIsAdmittedAgain(t *testing.T) {
	tier.Long(t)
	c := newHubCluster(t)
	m := newTLSMachine(t, c.cluster)
	m.follow(c.dir, c.types(t, "admit"), "/run/a")
	m.run("echo first >/run/a/file")

	c.types(t, "revoke")
	printed := c.types(t, "admit")
	key := m.run("cat /etc/bfsd/machine/machine.crt")
	m.refused("cd " + c.dir + "; " + regexp.MustCompile(`mkdir (.*&&\n)+.*`).FindString(printed))
	if m.run("cat /etc/bfsd/machine/machine.crt") != key {
		t.Errorf("the commands replace the key of live mounts:\n%s", printed)
	}
	m.run("umount /run/a; rm -r /etc/bfsd/machine")
	m.follow(c.dir, printed, "/run/a")
	m.run("grep first /run/a/file; echo second >/run/a/file")

	// A second cluster admits the same key.
	other := newCluster(c.Site).init()
	for id := range other.file().N() {
		other.startReplica(id)
	}
	other.wait()
	other.bfsd("tls enable replica-0 files.example")
	machine, authorities := filepath.Join(c.dir, "machine-desk"), filepath.Join(other.dir, "replica-0/tls/ca.crt")
	printed = other.bfsd("machine add desk --export / --squash none --certificate", filepath.Join(machine, "machine.crt"))
	kit.Write(t, authorities, kit.Read(t, authorities)+kit.Read(t, filepath.Join(machine, "ca.crt")), 0o644)
	m.run("cp " + authorities + " /etc/bfsd/machine/ca.crt")
	m.follow(other.dir, printed, "/run/b")
	c.gateway.Stop()
	c.startGateway(hub)
	m.run("echo other >/run/b/file; echo third >/run/a/file; sync /run/a/file /run/b/file")
}
