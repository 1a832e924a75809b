package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// printExtents prints the ranges of data in files. Whence 3 is SEEK_DATA, and 4 is SEEK_HOLE.
const printExtents = `perl -e 'for $name (@ARGV) {
	open F, $name or die "$name: $!";
	print $name;
	for ($end = 0; $start = sysseek F, $end, 3;) { printf " %d-%d", $start, $end = sysseek F, $start, 4 }
	print "\n";
}'`

// releasedExtents is what printExtents shows when a release serves its data.
const releasedExtents = `allocated
copied 0-8192 73728-1048576
sparse 0-4096 20971520-20971523`

// Extended attributes, holes, access control lists and reserved space show only by NFS 4.2, which
// the library client does not speak.
func TestTheAttributesAndHolesOfAReleaseRemain(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	t.Run(lastRelease, func(t *testing.T) { attributesRemain(t, storedBy(t, lastRelease)) })
	for _, commit := range append(coveredByLast(), release04) {
		t.Run(commit, func(t *testing.T) {
			tier.Hours(t)
			attributesRemain(t, storedBy(t, commit))
		})
	}
}

func attributesRemain(t *testing.T, r release) {
	prereq.Program(t, "getfattr")
	prereq.Program(t, "perl")
	needLists(t)
	shown := map[string]string{ // by command; empty if the release has no such thing
		"getfattr -d docs hello.txt secret":       r.file(t, "xattrs.txt"),
		printExtents + " allocated copied sparse": releasedExtents,
		"nfs4_getfacl team team/plan secret":      r.file(t, "lists.txt"),
		"stat -c '%b %n' allocated":               r.file(t, "reserved.txt"),
	}
	compare := func(t *testing.T, c *cluster) {
		harness.StartUp(c.Site, c.dir)
		guest := c.Guest()
		harness.RunScript(t, guest, fmt.Sprintf("mkdir /mnt/released; mount -t nfs -o vers=4.2 %s:/ /mnt/released", c.Host()))
		for command, then := range shown {
			if then == "" {
				continue
			}
			now := strings.TrimSpace(harness.RunScript(t, guest, "cd /mnt/released\n"+command))
			if diff := cmp.Diff(then, now); diff != "" {
				t.Errorf("%s (-then +now):\n%s", command, diff)
			}
		}
	}
	t.Run("cluster", func(t *testing.T) {
		c := newCluster(harness.NewSite(t))
		copyReleased(t, r.dir, c.dir, c.Host())
		compare(t, c)
	})
	t.Run("backup", func(t *testing.T) {
		c := newCluster(harness.NewSite(t))
		hosts := strings.Join(slices.Repeat([]string{c.Host()}, 4), ",")
		// The file from before the change of keys proves the backup, too, through the chain in it.
		trusted := filepath.Join(r.dir, "..", "cluster-epoch-0.toml")
		c.Run("backup", "restore", filepath.Join(r.dir, "..", "backup.tar"), "--dir", c.dir, "--hosts", hosts, "--trust", trusted)
		compare(t, c)
	})
}
