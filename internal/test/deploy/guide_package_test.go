package deploy_test

import (
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/tier"
)

// privatePackages lets a host of the lab install packages until it dies. Hosts otherwise share
// these directories with this machine.
const privatePackages = `set -e
mkdir -p /var/lib/dpkg
mount -t tmpfs none /var/lib/dpkg
mount -t tmpfs none /etc/dpkg
[ ! -d /run/systemd ] || mount -t tmpfs none /run/systemd
cd /var/lib/dpkg
mkdir info updates
touch status
for dir in /usr/bin /usr/lib/systemd /usr/share; do
  mkdir -p changes$dir work$dir
  mount -t overlay -o lowerdir=$dir,upperdir=$PWD/changes$dir,workdir=$PWD/work$dir overlay $dir
done`

// The commands of docs/debian.md set up and upgrade a cluster with nothing but the package, behind
// the guide's firewalls.
func TestGuideFromThePackage(t *testing.T) {
	tier.Hours(t)
	parts := guide(t, map[string]int{"": 6, "package": 3, "upgrade": 3, "mirror": 1})
	l := newLab(t, append([]string{offsite}, replicaHosts...)...)
	l.raiseFirewalls()
	dir := buildPackages(t)
	l.follow(dir, privatePackages)
	everywhere := strings.Replace(parts["package"][1], desk, desk+" "+offsite, 1)
	l.follow(dir, parts["package"][0]+everywhere+parts["package"][2])
	rotate := []string{"bfsd gateway add laptop\nbfsd member rotate-keys"} // which erases the installed keys
	for _, block := range slices.Concat(parts[""][3:5], parts["mirror"], rotate) {
		l.operate(dir, block)
	}
	l.follow(dir, everywhere)
	l.operate(dir, agreed(strings.Join(parts["upgrade"], "")))
	l.checkMirror()
	l.sh("a.example", `test "$(readlink /proc/"$(systemctl show -p MainPID bfsd-replica@0 | cut -d = -f 2)"/exe)" = /usr/bin/bfsd`)
	l.scrape()
	l.sh(desk, "cp /mnt/bfsd/hello /mnt/bfsd/upgraded")
	l.checkFirewalls()
}
