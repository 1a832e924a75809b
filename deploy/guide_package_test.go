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
	parts := guide(t, map[string]int{"package": 6, "package_upgrade": 2, "mirror": 1})
	replicas := []string{"a.example", "b.example", "c.example", "d.example"}
	l := newLab(t, append(replicas, offsite)...)
	l.raiseFirewalls()
	dir := buildPackages(t)
	l.follow(dir, privatePackages)
	if l.debian == nil {
		for _, host := range append(replicas, desk, offsite) {
			l.sh(host, privatePackages)
		}
	}
	rotate := []string{"bfsd member rotate-keys --config ~/bfsd-cluster/cluster.toml"} // which erases the installed keys
	// The page describes these changes in words.
	mirror := []string{
		strings.Replace(parts["package"][1], strings.Join(append(replicas, desk), " "), offsite, 1),
		strings.NewReplacer("bin/release/bfsd deploy/install deploy/*.service ", "", "bin/release/", "").Replace(parts["mirror"][0]),
	}
	for _, block := range slices.Concat(parts["package"], mirror, rotate, parts["package_upgrade"]) {
		l.follow(dir, block)
	}
	l.follow(dir, strings.NewReplacer(desk, offsite, "install gateway", "install mirror").Replace(parts["package_upgrade"][1]))
	l.checkMirror()
	l.sh("a.example", `test "$(readlink /proc/"$(systemctl show -p MainPID bfsd-replica@0 | cut -d = -f 2)"/exe)" = /usr/bin/bfsd`)
	l.scrape()
	l.sh(desk, "cp /mnt/bfsd/hello /mnt/bfsd/upgraded")
	l.checkFirewalls()
}
