package doctor

import (
	"strings"
	"testing"

	"bfsd/replica/config"
	"bfsd/replica/observe"
)

func TestComputableHandlesAreAnnouncedAndThenWrong(t *testing.T) {
	for name, c := range map[string]struct {
		firstLevel, inForce, supported uint32
		reports                        int
		want                           Severity
	}{
		"before the upgrade":            {0, 10, 10, 0, Warning},
		"a later cluster before it":     {3, 10, 10, 0, ""},
		"while the level is held":       {0, 10, 11, 4, Warning},
		"after the upgrade":             {0, 11, 11, 4, Wrong},
		"restored by release 0.11":      {10, 11, 11, 2, Wrong},
		"renewed":                       {0, 11, 11, 0, ""},
		"by the word of one faulty one": {0, 11, 11, 1, ""},
	} {
		cluster := &config.Cluster{FeatureLevel: c.firstLevel, Replicas: make([]config.Replica, 4)}
		var report Report
		for id := range 4 {
			r := Replica{Up: true}
			r.FeatureLevel = &observe.LevelStatus{InForce: c.inForce, Supported: c.supported}
			r.Files = &observe.FileUse{ComputableHandles: (id+2)%4 < c.reports}
			report.Replicas = append(report.Replicas, r)
		}
		found := report.ComputableHandles(cluster, "my cluster.toml")
		if found == nil {
			found = new(Finding)
		}
		advises := strings.Contains(found.Advice, "Unmount") && strings.HasSuffix(found.Advice, "bfsd handles renew --config 'my cluster.toml'")
		if found.Severity != c.want || advises != (c.want != "") {
			t.Errorf("%s: %+v, want severity %q", name, found, c.want)
		}
	}
}
