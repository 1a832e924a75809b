package deploy_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/tier"
)

// busyWriter makes numbered files until it is told to stop, and appends to one that stays open.
const busyWriter = `set -e
exec 3>>/mnt/bfsd/journal
n=0
until [ -e /root/stop ]; do
  n=$((n + 1))
  seq $n $((n + 999)) | dd of=/mnt/bfsd/$n conv=fsync status=none
  echo $n >&3
  sync /mnt/bfsd/journal
  echo $n >>/root/written
  sleep 0.1 # leaves processor time to the upgrade
done
touch /root/ended`

// Five machines with systemd are installed by the guide and the program of the last release. Today's
// checklist upgrades them, goes back once, and upgrades them for good, while the desk writes.
func TestGuideUpgradesAnEarlierRelease(t *testing.T) {
	tier.Hours(t)
	parts := guide(t, map[string]int{"upgrade_check": 1, "upgrade": 3, "upgrade_back": 1})
	prereq.History(t, releases.Last())
	old := partsOf(outputOf(t, "git", "show", releases.Last()+":docs/guide.md"))[""]
	l := newLab(t, replicaHosts...)
	oldTree := filepath.Join(l.dir, "old")
	outputOf(t, "git", "clone", "--quiet", "--shared", repoDir, oldTree)
	outputOf(t, "git", "-C", oldTree, "checkout", "--quiet", releases.Last())
	tree := sourceTree(t, t.TempDir())
	l.follow(tree, "make release")
	l.follow(oldTree, strings.Join(old[:5], "")) // in one terminal, and without the laptop
	l.sh(desk, "touch written\nsystemd-run --unit bfsd-writer sh -c '"+strings.ReplaceAll(busyWriter, "$", "$$")+"'")
	l.awaitWrites()
	l.operate(oldTree, parts["upgrade_check"][0])

	l.operate(tree, parts["upgrade"][0])
	l.operate(tree, "bfsd deploy || code=$?\ntest $code = 2") // nobody agrees to the new level
	l.awaitWrites()
	l.operate(tree, "saved=$(echo ~/before-upgrade-*)\n"+parts["upgrade_back"][0])
	l.checkPrograms(oldTree, replicaHosts...)
	l.awaitWrites()

	l.operate(tree, agreed(parts["upgrade"][1]))
	l.operate(tree, parts["upgrade"][2])
	l.checkPrograms(tree, replicaHosts...)
	l.awaitWrites()
	l.operate(tree, `test "$(bfsd deploy | grep -c 'nothing to change')" = 5`)
	l.operate(tree, "bfsd status --json | jq -e 'all(.replicas[].rules; .in_force > 10)'")

	t.Log(l.sh(desk, `touch stop
while systemctl -q is-active bfsd-writer; do sleep 0.2; done
test -e ended
systemctl restart mnt-bfsd.mount bfsd-gateway # no cache may answer
cmp written /mnt/bfsd/journal
while read -r n; do seq $n $((n + 999)) | cmp - /mnt/bfsd/$n; done <written
echo "$(wc -l <written) files and appends are whole"`))
	l.agree(tree, 0, 1, 2, 3)
}

// awaitWrites waits until busyWriter has made ten more files.
func (l *lab) awaitWrites() {
	l.t.Helper()
	l.sh(desk, `goal=$(($(wc -l <written) + 10))
until [ "$(wc -l <written)" -ge $goal ]; do
  systemctl -q is-active bfsd-writer
  sleep 0.2
done`)
}

// checkPrograms fails unless the four replicas and the desk run the release of a source tree.
func (l *lab) checkPrograms(tree string, replicas ...string) {
	l.t.Helper()
	want := kit.Output(l.t, l.typed(l.t.Context(), tree, "cksum <bin/release/bfsd"))
	units := map[string]string{desk: "bfsd-gateway"}
	for i, host := range replicas {
		units[host] = fmt.Sprint("bfsd-replica@", i)
	}
	for host, unit := range units {
		if l.sh(host, "cksum </proc/$(systemctl show -p MainPID "+unit+" | cut -d = -f 2)/exe") != want {
			l.t.Fatalf("%s does not run the program of %s", host, tree)
		}
	}
}
