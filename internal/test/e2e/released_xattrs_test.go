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

// extentsOf04 is what printExtents shows when release 0.4 serves its data.
const extentsOf04 = `allocated
copied 0-8192 73728-1048576
sparse 0-4096 20971520-20971523
`

// Extended attributes and holes show only by NFS 4.2, which the library client does not speak.
func TestTheAttributesAndHolesOfAReleaseRemain(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	r := storedBy(t, "c4df344")
	prereq.Program(t, "getfattr")
	prereq.Program(t, "perl")
	compare := func(t *testing.T, c *cluster) {
		harness.StartUp(c.Site, c.dir)
		got := harness.RunScript(t, c.Guest(), fmt.Sprintf(`mkdir /mnt/released
mount -t nfs -o vers=4.2 %s:/ /mnt/released
cd /mnt/released
getfattr -d docs hello.txt secret
%s allocated copied sparse`, c.Host(), printExtents))
		if diff := cmp.Diff(r.file(t, "xattrs.txt")+"\n\n"+extentsOf04, got); diff != "" {
			t.Errorf("attributes and ranges of data (-then +now):\n%s", diff)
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
		c.Run("import", filepath.Join(r.dir, "..", "backup.tar"), "--dir", c.dir, "--hosts", hosts, "--trust", trusted)
		compare(t, c)
	})
}
