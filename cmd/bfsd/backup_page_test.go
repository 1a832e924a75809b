package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// beforeTheLoss fills a cluster, gives /home its own export, writes monday.tar, and then deletes
// files.
const beforeTheLoss = `mkdir -p s/home/alice s/projects/hr/reports; chmod 755 s s/home s/projects; chmod 700 s/projects/hr
touch s/stays; echo pay >s/projects/hr/reports/pay; echo plan >s/home/alice/plan; chown -R 1000:100 s/home/alice s/projects/hr
chmod 600 s/home/alice/plan; setfacl -m u:1001:rw s/home/alice/plan
bfsd gateway add mover --export / --squash none; key=$(ls gateway-*/key | tail -n 1)
bfsd put --key $key s /; bfsd backup create --output monday.tar
rm -r s/projects/hr s/home/alice/plan; bfsd put --key $key --delete --yes s /; bfsd gateway remove mover
bfsd export-policy show >policy.toml
printf '[[export]]\npath = "/home"\nfront_ends = ["gateway"]\nsquash = "root"\n' >>policy.toml
bfsd export-policy set policy.toml`

// listRights prints the names in the archive on standard input, with their owners, modes and ACLs.
const listRights = `tar -tvf - --acls --numeric-owner bfsd-backup/files | awk '{ print $1, $2, $6 }'`

func TestThePageBringsFilesBackWithTheirRights(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	prereq.Root(t)
	prereq.Program(t, "setfacl")
	_, section, _ := strings.Cut(kit.Read(t, "../../docs/backup.md"), "### Bring files back")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, 2)
	s, dir, bin, space := harness.Local(t), t.TempDir(), t.TempDir(), t.TempDir()
	harness.StartUp(s, dir)
	kit.Must(t, os.Symlink(s.Command(t.Context()).Path, filepath.Join(bin, "bfsd")))
	sh := func(script string) (string, error) {
		cmd := s.Program(t.Context(), "bash", "-c", "PATH="+bin+":$PATH\n"+script)
		cmd.Dir = dir
		said, err := cmd.CombinedOutput()
		return string(said), err
	}
	must := func(script string) string {
		t.Helper()
		said, err := sh("set -eo pipefail\n" + script)
		if err != nil {
			t.Fatalf("%s: %v: %s", script, err, said)
		}
		return said
	}
	must(beforeTheLoss)
	const access = "bfsd gateway list; bfsd export-policy show | grep -v ^version"
	const now = "bfsd backup create --output - 2>/dev/null | " + listRights
	accessBefore, monday := must(access), must("<monday.tar "+listRights)
	withoutHR := regexp.MustCompile(`.*/projects/hr/.*\n`).ReplaceAllString(monday, "")
	for _, c := range []struct{ setting, refusal, want string }{
		{"", "", withoutHR},
		{"want=/projects/hr/reports", "is gone, too", withoutHR},
		{"want=/never", "no such file", withoutHR},
		{"want=/", "", monday},
	} {
		said, err := sh(blocks[0][1] + "space=" + space + " " + c.setting + "\n" + blocks[1][1])
		if (err != nil) != (c.refusal != "") || !strings.Contains(said, c.refusal) {
			t.Fatalf("%q: the block ends with %v: %s", c.setting, err, said)
		}
		if got := must(now); got != c.want {
			t.Errorf("%q: the cluster has\n%s\nwant\n%s", c.setting, got, c.want)
		}
		if got := must(access + "; ls -A " + space); got != accessBefore {
			t.Errorf("%q: the block leaves\n%s\nwant\n%s", c.setting, got, accessBefore)
		}
	}
}
