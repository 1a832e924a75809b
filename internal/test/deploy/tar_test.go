package deploy_test

import (
	"testing"

	"bfsd/internal/test/tier"
)

// Only systemd itself shows whether the archive's units find their program below /usr/local.
func TestTheTarArchiveRunsUnderSystemd(t *testing.T) {
	tier.Long(t)
	m := bootSystemd(t, `rm -r usr/local/bin/bfsd etc/bfsd/* etc/systemd/system/*bfsd* etc/systemd/system/*/*bfsd*
mkdir -p root/bfsd
cp -r "$3"/cluster.toml "$3"/replica-3 "$3"/gateway-100 `+onlyFile(t, buildPackages(t), "*.tar.gz")+` root/bfsd`)
	m.startReplicas(0, 1) // the quorum needs the machine's replica
	m.sh("echo >/online & systemctl start network-online.target")
	m.sh("cd /root/bfsd\n" + guide(t, map[string]int{"tar": 1})["tar"][0] + "ln -s /usr/local/share/bfsd/install .")
	m.sh("/root/bfsd/install replica 3")
	m.sh("/root/bfsd/install gateway; echo saved >/mnt/bfsd/hello")
	m.powerOff()
	m.startReplicas(2)
	m.checkSaved("hello")
}
