package e2e

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// After a power cut the client machine may be up long before the replicas. With the options and timeout of
// deploy/mnt-bfsd.mount it mounts them once they are there.
func TestAMountWaitsForReplicasThatStartLate(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	unit, err := os.ReadFile("../../../deploy/mnt-bfsd.mount")
	if err != nil {
		t.Fatal(err)
	}
	setting := func(name, otherwise string) string {
		if m := regexp.MustCompile("(?m)^" + name + "=(.*)$").FindSubmatch(unit); m != nil {
			return string(m[1])
		}
		return otherwise
	}
	limit := setting("TimeoutSec", "90")
	if limit == "infinity" {
		limit = "0" // no limit, for timeout(1)
	}
	options := strings.ReplaceAll(setting("Options", ""), "12049", strconv.Itoa(harness.Port))

	c := newCluster(harness.NewSite(t)).init()
	c.edit(func(file *config.Cluster) { // no command works before the replicas run
		file.Exports = []config.Export{{Path: "/", FrontEnds: c.gateways(), Machines: []string{kernelclient.Subnet}}}
	})
	c.startGateway(config.FirstGateway)
	guest := c.Guest()
	mount := startLoad(c.Site, guest, `mkdir /mnt/late; echo
timeout $1 mount -t nfs -o $2 $3:/ /mnt/late
echo there >/mnt/late/file; umount /mnt/late`, limit, options, c.Host())
	// The full outage exceeds the defaults of mount.nfs (two minutes) and of systemd's mount units.
	time.Sleep(tier.Stretch(5*time.Second, 125*time.Second))
	for id := range 4 {
		c.startReplica(id)
	}
	mount.stop()
}
