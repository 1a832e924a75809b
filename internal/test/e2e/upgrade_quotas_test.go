package e2e

import (
	"path/filepath"
	"slices"
	"strings"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
)

// upgradedQuotas are quotas that an earlier release has set and counted. No archive of released
// data has one of an export.
type upgradedQuotas struct {
	*cluster
	guest *kernelclient.Guest
	mnt   string
	full  quotaUse // of the export /full, which nobody changes
}

// limitBeforeUpgrade lets the cluster's program limit a user, the export /, and the export /full,
// which then has no space for another file.
func (c *cluster) limitBeforeUpgrade(guest *kernelclient.Guest, mnt string) *upgradedQuotas {
	c.T.Helper()
	earlier := func(command string, args ...string) string {
		line := slices.Concat(strings.Fields(command), args, []string{"--config", c.config()})
		return kit.Output(c.T, c.Program(c.T.Context(), c.program, line...))
	}
	harness.RunScript(c.T, guest, "cd "+mnt+"; mkdir full; seq 3000 >full/a; echo >full/b; install -d -o 1234 owned")
	policy := earlier("export-policy show") + "\n[[export]]\npath = '/full'\n"
	earlier("export-policy set", kit.Write(c.T, filepath.Join(c.T.TempDir(), "policy.toml"), policy, 0o644))
	earlier("quota set --export / --bytes 2GiB")
	earlier("quota set --export /full --files 3")
	earlier("quota set --user 1234 --files 1")
	q := &upgradedQuotas{cluster: c, guest: guest, mnt: mnt, full: c.quotaOf("/full")}
	q.checkUnchanged()
	return q
}

func (q *upgradedQuotas) checkUnchanged() {
	q.T.Helper()
	if now := q.quotaOf("/full"); now != q.full {
		q.T.Errorf("the quota is %+v, and was %+v", now, q.full)
	}
	q.refuses("touch full/c")
	q.refuses("setpriv --reuid 1234 --regid 100 --clear-groups touch owned/a")
}

func (q *upgradedQuotas) refuses(command string) {
	q.T.Helper()
	says(q.T, harness.RunScript(q.T, q.guest, "cd "+q.mnt+"; ! "+command+" 2>&1"), "quota exceeded")
}

// limitDirectory needs the newest feature level, and a directory with files that nobody changes.
func (q *upgradedQuotas) limitDirectory(dir string) {
	q.T.Helper()
	q.checkUnchanged()
	q.bfsd("quota set --files 1 --dir", dir)
	q.refuses("touch ." + dir + "/more")
	q.quotaEqualsDu(dir)
}

// checkSums needs a quiet cluster.
func (q *upgradedQuotas) checkSums() {
	q.T.Helper()
	q.checkUnchanged()
	var policy []string
	for line := range strings.Lines(q.bfsd("export-policy show")) {
		path, isPath := strings.CutPrefix(strings.TrimSpace(line), "path = ")
		if isPath {
			policy = append(policy, strings.Trim(path, `'"`))
		}
	}
	slices.Sort(policy)
	q.quotaEqualsDu("/", slices.Compact(policy)[1:]...)
}
