package e2e

import (
	_ "embed"
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

//go:embed testdata/limit-jobs.sh
var limitJobs string

// Each job meets a quota or a full file system beside a snapshot, gets more space, and runs again.
// Linux's server ends with the same files, although its large COPY ignores quotas.
func TestJobsThatRanOutOfSpaceCanBeCompleted(t *testing.T) {
	tier.Long(t)
	for _, program := range []string{"rsync", "git", "python3", "sqlite3"} {
		prereq.Program(t, program)
	}
	takeTurn(t)
	c := newCluster(harness.NewSite(t)).init("--max-bytes", "120MiB")
	harness.StartUp(c.Site, c.dir)
	g := c.Guest()
	mount := func(export string) string {
		options := kernelclient.MountOptions{Server: c.Host(), Port: harness.Port, Version: 4, Export: export, Extra: []string{"nosharecache", "lookupcache=positive"}}
		mnt, err := g.Mount(t.Context(), options)
		kit.Must(t, err)
		return mnt
	}
	root := mount("/")
	harness.RunScript(t, g, "mkdir -m 777 /mnt/local "+root+"/other; cat >/mnt/jobs <<'END'\n"+limitJobs+"END")
	c.ReplaceExports(c.dir, "[[export]]\npath = '/'\n"+harness.Guests+"[[export]]\npath = '/other'\n"+harness.Guests)
	other, view := mount("/other"), mount("/")
	c.bfsd("quota set --user 1000 --max-bytes 50MiB")

	for i, limit := range []struct{ name, message string }{{"quota", "quota exceeded"}, {"full", "No space left"}} {
		uid := 1000 + i
		dirs := fmt.Sprintf("%s/%d %s/%[2]d", other, uid, root)
		run := func(t *testing.T, job string) string {
			t.Helper()
			const command = "setpriv --reuid %d --regid 100 --clear-groups bash /mnt/jobs %s %s %s/%[1]d"
			return harness.RunScript(t, g, fmt.Sprintf(command, uid, job, dirs, view))
		}
		harness.RunScript(t, g, fmt.Sprintf("install -d -o %d %s", uid, dirs))
		run(t, "prepare")
		c.bfsd("snapshot create " + limit.name)
		for job := range strings.FieldsSeq("cp within two sparse overwrite rsync tar mv git sqlite3") {
			t.Run(limit.name+"/"+job, func(t *testing.T) {
				if out := run(t, job); job == "cp" {
					says(t, out, limit.message)
				}
			})
		}
	}
	c.AwaitEqualRoots(c.dir)
}
