package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// lateBy is the delay of the replicas' start after the mount begins. With BFSD_LONG_TESTS it exceeds the defaults of
// mount.nfs (two minutes) and of systemd's mount units (90 s).
func lateBy() time.Duration {
	if os.Getenv("BFSD_LONG_TESTS") != "" {
		return 125 * time.Second
	}
	return 5 * time.Second
}

// After a power cut the client machine may be up long before the replicas. With the options and timeout of
// deploy/mnt-bfsd.mount it mounts them once they are there.
func TestAMountWaitsForReplicasThatStartLate(t *testing.T) {
	tier.Long(t)
	t.Parallel()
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

	s := harness.NewSite(t)
	dir := filepath.Join(t.TempDir(), "cluster")
	hosts := strings.Join([]string{s.Host(), s.Host(), s.Host(), s.Host()}, ",")
	if out, err := s.Command(t.Context(), "init", "--dir", dir, "--hosts", hosts, "--durability", "memory").CombinedOutput(); err != nil {
		t.Fatalf("bfsd init: %v: %s", err, out)
	}
	file := filepath.Join(dir, "cluster.toml")
	s.Start("gateway", "--config", file, "--key", harness.KeyPath(dir, config.FirstGateway), "--nfs", net.JoinHostPort(s.Host(), strconv.Itoa(harness.Port)))
	guest := s.Guest()
	time.AfterFunc(lateBy(), func() { // the outage itself
		for i := range 4 {
			s.Launch(s.Command(context.WithoutCancel(t.Context()), "replica", "--config", file, "--id", strconv.Itoa(i)))
		}
	})
	harness.RunScript(t, guest, fmt.Sprintf("mkdir -p $TMPDIR/late\ntimeout %s mount -t nfs -o %s %s:/ $TMPDIR/late\necho there > $TMPDIR/late/file\numount $TMPDIR/late", limit, options, s.Host()))
}
