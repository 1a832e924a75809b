package lint

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/prereq"
)

// nfsMount matches a line that mounts by NFS: a command, a unit, a line of fstab or autofs, a volume
// of Docker or Kubernetes.
var nfsMount = regexp.MustCompile(`mount(\.nfs4?| -t nfs4?) +(-o |[^ ]+:/)|^Options=|:/\S* +/\S+ +nfs4? |fstype=nfs|type=nfs|mountOptions: [\[a-z]`)

func isUnsafeMount(line string) bool {
	isTemplate := strings.Contains(line, "{{ include") || strings.Contains(line, "nfs -o %s")
	isFreeBSD := strings.Contains(line, "-o nfsv") // it has no nodev
	isSafe := strings.Contains(line, "nosuid") && (strings.Contains(line, "nodev") || isFreeBSD)
	return nfsMount.MatchString(line) && !isSafe && !isTemplate
}

// Otherwise root on one client host can make a user root on all others. The tests of cmd/bfsd and
// of the chart check what templates put together.
func TestEveryMountThatWeShowHasNosuidAndNodev(t *testing.T) {
	prereq.History(t, "HEAD")
	out, err := exec.CommandContext(t.Context(), "git", "-C", "../../..", "grep", "-I", "--null", "-iE", "nfs|Options", "--",
		"*.md", "deploy", "cmd", "internal", ":!CHANGELOG.md", ":!*_test.go", ":!internal/test").Output()
	if err != nil {
		t.Fatal(err)
	}
	mounts := 0
	for found := range strings.Lines(string(out)) {
		file, line, _ := strings.Cut(found, "\x00")
		if nfsMount.MatchString(line) {
			mounts++
		}
		if isUnsafeMount(line) {
			t.Errorf("%s mounts without nosuid,nodev: %s", file, line)
		}
	}
	if mounts < 20 {
		t.Errorf("found only %d mounts", mounts)
	}
}

func TestTheMountRuleSeesEachKindOfMount(t *testing.T) {
	for _, line := range []string{
		"mount -t nfs a:/ /mnt", "mount -t nfs4 -o nosuid a:/ /mnt", "Options=vers=4", "a:/ /srv nfs defaults 0 0",
		"files -fstype=nfs4 a:/", "--opt type=nfs", "  mountOptions: [hard]",
	} {
		if !isUnsafeMount(line) || isUnsafeMount(line+",nosuid,nodev") {
			t.Errorf("%q is misjudged", line)
		}
	}
}
