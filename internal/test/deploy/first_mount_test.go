package deploy_test

import (
	"testing"
	"time"

	"bfsd/internal/test/tier"
)

// On a clean Debian machine, the package alone leads to a mounted directory: nothing is compiled, and the user types three commands,
// the last as bfsd up prints it.
func TestFirstMount(t *testing.T) {
	tier.Long(t)
	dir := buildPackages(t)
	const neighbour = "a.example"
	l := newLab(t, neighbour)
	host, flags := desk, ""
	install := "if command -v go || command -v cc; then exit 1; fi\napt-get install -y ./bfsd_*.deb"
	if l.debian == nil {
		// On a busy machine a cluster takes minutes to start in user-mode Linux, so it runs next door.
		host, flags = neighbour, "--nfs "+l.address(neighbour)+":12049 --nfs-clients "+l.address(desk)+" --squash none"
		install = privatePackages + "\ndpkg --install /root/bfsd_*.deb"
	}
	begin := time.Now()
	l.follow(dir, "scp bfsd_*.deb root@"+host+":./")
	l.sh(host, install)
	mount := l.sh(host, `touch up.log
(bfsd up `+flags+` & echo $! >up.pid; wait $!; echo "exit code $?") >up.log 2>&1 </dev/null &
timeout 180 tail -n +1 -f up.log | grep -qx ready || { cat up.log; exit 1; }
grep -o 'mount -t nfs .* /mnt' up.log`)
	t.Log(l.sh(desk, "set -ex\n"+mount+"echo mine >/mnt/file\ndf -h /mnt\numount /mnt"))
	if end := l.sh(host, `kill "$(cat up.pid)" && timeout 180 tail -f up.log | grep -m 1 '^exit code'`); end != "exit code 0\n" {
		t.Errorf("bfsd up has ended with %s", end)
	}
	t.Logf("installing, mounting, writing a file and stopping took %v", time.Since(begin))
}
