package deploy_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// The unit's command line runs under the shipped Prometheus, with shorter times. TestAlertRules
// waits until the alert fires; here it is only pending.
func TestTheMirrorServiceOutlastsAnOutage(t *testing.T) {
	tier.Long(t)
	c, program := newShippedCluster(t), testbin.Bfsd(t)
	kit.Must(t, os.Symlink("backup-101", filepath.Join(c.dir, "mirror")))
	p := c.startPrometheus("[] # with a mirror: ", "")
	unit := filepath.Join(t.TempDir(), "bfsd-mirror.service")
	kit.Write(t, unit, strings.Replace(kit.Read(t, deployDir+"bfsd-mirror.service"), "--every 10m", "--every 1s --timeout 3s", 1), 0o644)
	mirror := c.startUnit(unit, "", program)
	awaitLines := func(n int, text string) {
		t.Helper()
		n += strings.Count(mirror.Output.String(), text)
		harness.Await(t, "the mirror to say: "+text, func() bool { return strings.Count(mirror.Output.String(), text) >= n }, mirror.Output.String)
	}
	const alert = `ALERTS{alertname="BfsdMirrorStale"}`

	t.Log("it starts before its cluster")
	awaitLines(1, "within 3s")
	p.await(alert + " and on (instance) bfsd_mirror_age_seconds == Inf")
	c.startReplica(0, program)
	c.startReplica(1, program)
	third := c.startReplica(2, program)
	p.await("0 < bfsd_mirror_age_seconds < Inf unless on (instance) " + alert)

	t.Log("the cluster loses its quorum")
	third.Stop()
	p.await("3 < bfsd_mirror_age_seconds < Inf")

	t.Log("it comes back, and changes")
	c.startReplica(2, program)
	c.startReplica(3, program)
	c.run("wait")
	c.run("snapshot", "create", "later")
	awaitLines(2, "signed by") // the first run may have begun earlier

	mirror.Stop() // which demands exit code 0
	c.run("backup", "create", "--mirror", c.dir+"-mirror", "--trust", filepath.Join(c.dir, "cluster.toml"),
		"--snapshot", "later", "--output", filepath.Join(c.dir, "later.tar"))
	p.await(alert + " and on (instance) up == 0")
}

// checkMirror waits until the service has a state, which only its own user may read.
func (l *lab) checkMirror() {
	l.t.Helper()
	harness.Await(l.t, "a proven state in the mirror", func() bool {
		_, exit, err := l.run(l.t.Context(), offsite, "bfsd fsck --mirror /var/lib/bfsd-mirror --trust /etc/bfsd/cluster.toml", nil)
		return err == nil && exit == 0
	}, l.logs)
	out := l.sh(offsite, "stat --format '%U %a' /var/lib/bfsd-mirror /etc/bfsd/mirror/key && find /root -name key")
	if out != "bfsd-mirror 700\nbfsd-mirror 600\n" {
		l.t.Errorf("owners and modes of the mirror and its key, and copies of the key:\n%s", out)
	}
}
