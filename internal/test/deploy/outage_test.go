package deploy_test

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"bfsd/internal/test/kit"
)

// After a power cut, the machines may come back in any order and days apart. No unit gives up meanwhile: systemd's defaults are
// five starts in ten seconds for a service and 90 s for a mount, that of mount.nfs is two minutes. In internal/test/e2e,
// TestAMountWaitsForReplicasThatStartLate mounts with these options.
func TestUnitsOutlastAnOutage(t *testing.T) {
	const outage = 5 * 24 * time.Hour
	for unit, lines := range map[string][]string{
		"bfsd-replica@.service": {"StartLimitIntervalSec=0", "Restart=always"},
		"bfsd-gateway.service":  {"StartLimitIntervalSec=0", "Restart=always"},
		"mnt-bfsd.mount":        {"TimeoutSec=infinity"},
	} {
		for _, line := range lines {
			if !regexp.MustCompile("(?m)^" + line + "$").MatchString(kit.Read(t, deployDir+unit)) {
				t.Errorf("%s has no line %s", unit, line)
			}
		}
	}
	retry := regexp.MustCompile(`(?m)^Options=.*\bretry=(\d+)`).FindStringSubmatch(kit.Read(t, deployDir+"mnt-bfsd.mount"))
	if retry == nil {
		t.Fatal("mnt-bfsd.mount tries for two minutes")
	}
	if minutes, err := strconv.Atoi(retry[1]); err != nil || time.Duration(minutes)*time.Minute < outage {
		t.Errorf("mnt-bfsd.mount tries for %s minutes, want %v", retry[1], outage)
	}
}
