package deploy_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// Programs save their work during a shutdown, however they were started and the files mounted.
// The writer "late" keeps its mount busy until the gateway is told to stop.
// The order that this needs neither delays the boot nor unmounts when the gateway restarts.
func TestShutdownOfAClient(t *testing.T) {
	tier.Long(t)
	m := bootSystemd(t, `grep ' /srv/files nfs ' "$1/../docs/mounting.md" >etc/fstab`)
	m.sh(`systemctl start systemd-user-sessions # without a network
echo >/online
systemctl start multi-user.target # without a cluster`)
	m.startReplicas(0, 1, 2)
	m.sh(`systemctl start /mnt/bfsd /srv/files
before=$(systemctl show -p InvocationID /mnt/bfsd /srv/files)
systemctl restart bfsd-gateway
test "$(systemctl show -p InvocationID /mnt/bfsd /srv/files)" = "$before"
findmnt /mnt/bfsd
mkdir '/srv/à la main'
mount -t nfs 127.0.0.1:/ '/srv/à la main'
systemd-run -p After=remote-fs.target last-writer closed /srv/files/service 2
systemd-run -p PAMName=runuser-l -p User=root last-writer closed /mnt/bfsd/session 5
systemd-run -p Before=mnt-bfsd.mount last-writer open '/srv/à la main/late' 2`)
	m.awaitWriters("service", "session", "late")
	m.sh("loginctl user-status root | grep last-writer")
	m.powerOff()
	m.checkSaved("service", "session", "late")
}

// One replica is down, so the last writes need the one that is shutting down. The mount has the
// options of release 0.2, whose unit an upgrade leaves in place.
func TestShutdownOfAReplicaThatMounts(t *testing.T) {
	tier.Long(t)
	const options = "vers=3,tcp,hard,nolock,port=12049,mountport=12049,mountproto=tcp,mountvers=3,retry=10000,nofail"
	m := bootSystemd(t, "sed -i 's/^Options=.*/Options="+options+"/' etc/systemd/system/mnt-bfsd.mount")
	m.startReplicas(0, 1)
	m.sh(`echo >/online
chown -R bfsd /etc/bfsd/replica-3
systemctl start bfsd-replica@3 /mnt/bfsd
systemd-run -p After=remote-fs.target last-writer closed /mnt/bfsd/service 2
mount --bind /mnt/bfsd /srv
systemd-run -p Before=mnt-bfsd.mount last-writer open /srv/late 2`)
	m.awaitWriters("service", "late")
	m.powerOff()
	m.startReplicas(2)
	m.checkSaved("service", "late")
}

// systemdMachine runs this machine's systemd and the shipped units on a kernel of its own. It has
// the keys of a gateway and of replica 3. The other replicas run outside.
type systemdMachine struct {
	t       *testing.T
	site    *harness.Site
	guest   *kernelclient.Guest
	cluster string // the directory of bfsd init
}

// bootSystemd starts a machine. The script prepare may change its files first; $1 is deploy/,
// and $3 the cluster directory. Its kernel loads the modules, too.
func bootSystemd(t *testing.T, prepare string, modules ...string) *systemdMachine {
	t.Helper()
	for _, program := range []string{"systemctl", "dbus-daemon", "setfattr"} {
		prereq.Program(t, program)
	}
	network := kerneltest.Network(t, kernelclient.UML.Available)
	guest, err := network.StartGuest(t.Context(), kernelclient.GuestOptions{Kind: kernelclient.UML, Modules: append(modules, "nfsv4", "overlay")})
	kit.Must(t, err)
	deploy, err := filepath.Abs(deployDir)
	kit.Must(t, err)
	testdata, err := filepath.Abs("testdata")
	kit.Must(t, err)
	m := &systemdMachine{t: t, site: &harness.Site{T: t, Network: network}, guest: guest, cluster: filepath.Join(t.TempDir(), "cluster")}
	hosts := strings.Repeat(kernelclient.Address+",", 3) + guest.Address()
	m.site.Run("init", "--dir", m.cluster, "--hosts", hosts, "--gateways", "desk", "--max-bytes", "64MiB")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(m.journal())
		}
	})
	m.outside(`mkdir -p /run/machine/changes
cd /run/machine/changes
"$4/small-system" "$@"
`+prepare+`
setsid flock /run/on unshare `+newMachine+` sh "$4/machine" / /run/machine desk "desk" >/run/console 2>&1 </dev/null &
until pidof -s init systemd >/run/init && [ -S "/proc/$(cat /run/init)/root/run/systemd/private" ]; do
  kill -0 $! || { cat /run/console; exit 1; }
  sleep 0.5
done`, deploy, testbin.Bfsd(t), m.cluster, testdata)
	m.sh("mkdir /run/writers")
	return m
}

// outside runs a script on the machine's kernel, where the shutdown does not end it.
func (m *systemdMachine) outside(script string, args ...string) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.t.Context()), harness.Patience)
	defer cancel()
	var out strings.Builder
	job := kernelclient.Job{Args: append([]string{"sh", "-euc", script, "sh"}, args...)}
	if exit, err := m.guest.Exec(ctx, job, &out, &out); err != nil || exit != 0 {
		m.t.Fatalf("%s\nexit code %d, %v:\n%s", script, exit, err, &out)
	}
	return out.String()
}

// sh runs a script on the machine. A search for the shell could wait for a mount.
func (m *systemdMachine) sh(script string) {
	m.t.Helper()
	m.outside(`exec nsenter --all --target "$(cat /run/init)" /bin/sh -euxc "$1"`, script)
}

func (m *systemdMachine) journal() string {
	return m.outside("journalctl --directory /run/machine/changes/var/log/journal --output short-monotonic")
}

func (m *systemdMachine) startReplicas(ids ...uint32) {
	for _, id := range ids {
		m.site.StartReplica(m.cluster, id)
	}
}

func (m *systemdMachine) config() string { return filepath.Join(m.cluster, "cluster.toml") }

// awaitWriters waits until testdata/last-writer runs for each of the files.
func (m *systemdMachine) awaitWriters(files ...string) {
	m.t.Helper()
	m.sh(fmt.Sprintf("for file in %s; do until [ -p /run/writers/$file ]; do sleep 0.5; done; done", strings.Join(files, " ")))
}

// powerOff shuts the machine down. No unit may run into its timeout, and no mount outlive the network.
func (m *systemdMachine) powerOff() {
	m.t.Helper()
	m.sh("systemctl start --no-block --job-mode=replace-irreversibly poweroff.target")
	if left := m.outside("flock /run/on tail -n +2 /run/machine/changes/left"); left != "" {
		m.t.Errorf("still mounted when the network went down:\n%s", left)
	}
	journal := m.journal()
	if !strings.Contains(journal, "Stopped bfsd") {
		m.t.Error("the journal lacks the shutdown")
	}
	for _, bad := range []string{"timed out.", "ordering cycle"} {
		if strings.Contains(journal, bad) {
			m.t.Errorf("the journal says %q", bad)
		}
	}
}

// checkSaved looks in the cluster for what testdata/last-writer wrote.
func (m *systemdMachine) checkSaved(files ...string) {
	m.t.Helper()
	archive := filepath.Join(m.t.TempDir(), "backup.tar")
	m.site.Run("backup", "create", "--config", m.config(), "--key", filepath.Join(m.cluster, "backup-101/key"), "--output", archive)
	saved := untar(m.t, []byte(kit.Read(m.t, archive)))
	for _, file := range files {
		if got := string(saved["bfsd-backup/files/"+file].content); got != "saved\n" {
			m.t.Errorf("the last write to %s is lost: it holds %q", file, got)
		}
	}
}
