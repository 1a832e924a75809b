package deploy_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// harmlessSettings are known not to make systemd look at a place where bfsd can be mounted. A name
// alone allows any value. TestServicesRestartWhateverIsMounted shows whether another one belongs here.
var harmlessSettings = strings.Fields(`Type RemainAfterExit User Group StateDirectory StateDirectoryMode Environment
	ExecStartPre ExecStart ExecStop Restart RestartSec TimeoutStopSec FileDescriptorStoreMax LimitNOFILE OOMScoreAdjust
	NoNewPrivileges PrivateDevices ProtectKernelTunables ProtectControlGroups RestrictAddressFamilies MemoryDenyWriteExecute
	SystemCallFilter ProtectSystem=full TemporaryFileSystem=/tmp:mode=1777 ReadWritePaths=-/etc/bfsd/replica-%i`)

// A service that looks at a mount of bfsd waits for itself, or for a quorum that needs it.
func TestNoServiceLooksWhereBfsdMayBeMounted(t *testing.T) {
	files, err := filepath.Glob(deployDir + "*.service")
	if err != nil || len(files) < 4 {
		t.Fatalf("found the services %q: %v", files, err)
	}
	setting := regexp.MustCompile(`(?m)^(\w+)=.*$`)
	for _, file := range files {
		_, service, _ := strings.Cut(kit.Read(t, file), "[Service]")
		service, _, _ = strings.Cut(service, "[Install]")
		for _, m := range setting.FindAllStringSubmatch(service, -1) {
			if !slices.Contains(harmlessSettings, m[0]) && !slices.Contains(harmlessSettings, m[1]) {
				t.Errorf("%s has %s, which may wait for a mount", filepath.Base(file), m[0])
			}
		}
		if !strings.Contains(service, "\nEnvironment=PATH=/usr/sbin:/usr/bin:/sbin:/bin\n") {
			t.Errorf("%s searches /usr/local for programs", filepath.Base(file))
		}
	}
}

// The machine has bfsd wherever a sandbox tends to look, and the quorum needs its replica. The
// kernel caches nothing of these mounts, so any look at them waits.
func TestServicesRestartWhateverIsMounted(t *testing.T) {
	tier.Long(t)
	m := bootSystemd(t, `cp -r "$3/backup-101" etc/bfsd/mirror
install -D "$1/install" stage/install
line=$(grep ' /srv/files nfs ' "$1/../docs/mounting.md" | sed s/nosuid/actimeo=0,lookupcache=none,nosharecache,nosuid/)
echo "$line" | sed 's, /srv/files , /home ,' >etc/fstab
echo "$line" | sed 's, /srv/files , /root ,; s/nosuid/x-systemd.automount,nosuid/' >>etc/fstab`, "autofs4")
	m.startReplicas(0, 1)
	m.sh(`echo >/online
chown -R bfsd /etc/bfsd/replica-3
systemctl start bfsd-replica@3 /home /mnt/bfsd root.automount
systemctl start bfsd-mirror
mkdir -p /home/ann/private
mount -t tmpfs encrypted /home/ann/private
for place in /srv /opt /var/tmp /usr/local/sbin; do mount --bind /home $place; done`)

	// Each program answers on its status port before it has a quorum.
	const start = `export PATH=/usr/sbin:/usr/bin
start() {
  systemctl start $1
  until ss -Hltnp "sport = $2" | grep -q "pid=$(systemctl show -P MainPID $1),"; do sleep 0.2; done
}
`
	t.Log("without a quorum")
	m.sh(start + `systemctl stop bfsd-replica@3
systemctl stop bfsd-gateway bfsd-mirror bfsd-shutdown
start bfsd-mirror 12090
start bfsd-gateway 12080`)
	t.Log("the replica is installed again, as by bfsd deploy --pause, and without a gateway")
	m.sh(start + `systemctl stop bfsd-gateway
START_WAIT=600 /stage/install replica 3 | grep 'bfsd-replica@3 runs'
start bfsd-gateway 12080
test "$(systemctl is-active root.mount)" = inactive
echo words >/home/ann/file
grep words /root/ann/file`)
	t.Log("with the automount in use")
	m.sh(start + `systemctl stop bfsd-gateway
start bfsd-gateway 12080
grep words /root/ann/file`)
	journal := m.journal()
	for _, bad := range []string{"timed out.", "Reloading", "ordering cycle"} { // a reload would have waited for /home
		if strings.Contains(journal, bad) {
			t.Errorf("the journal says %q", bad)
		}
	}
}
