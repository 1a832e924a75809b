package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// reportOf has a running replica for each feature level.
func reportOf(common observe.Status, levels ...*observe.LevelStatus) (report Report) {
	for id, featureLevel := range levels {
		common.ID = uint32(id)
		common.FeatureLevel = featureLevel
		report.Replicas = append(report.Replicas, Replica{Up: true, Status: common})
	}
	report.Verdict = Judge(0, report.Replicas)
	return report
}

func atLevel(inForce, supported uint32) *observe.LevelStatus {
	return &observe.LevelStatus{InForce: inForce, Supported: supported}
}

func TestAClusterThatIsTooOldIsRecognised(t *testing.T) {
	all := func(featureLevel *observe.LevelStatus) []*observe.LevelStatus {
		return slices.Repeat([]*observe.LevelStatus{featureLevel}, 4)
	}
	for name, c := range map[string]struct {
		levels             []*observe.LevelStatus
		tooOld, unlinkable bool
	}{
		"0.1":                        {all(nil), true, true},
		"0.9":                        {all(atLevel(8, 8)), true, true},
		"0.10":                       {all(atLevel(9, 9)), true, false},
		"0.11 below its level":       {all(atLevel(9, 10)), true, false},
		"0.11":                       {all(atLevel(10, 10)), false, false},
		"0.11 and a liar":            {append(all(atLevel(10, 10))[1:], nil), false, false},
		"0.12 before its first step": {all(atLevel(8, 11)), false, false},
	} {
		report := reportOf(observe.Status{Active: true, Peers: 3}, c.levels...)
		if report.TooOld() != c.tooOld || report.Unlinkable() != c.unlinkable {
			t.Errorf("%s: too old: %t, unlinkable: %t", name, report.TooOld(), report.Unlinkable())
		}
		x := examination{cluster: &config.Cluster{Replicas: make([]config.Replica, 4)}}
		x.Lockouts = func(Report) []Finding {
			if c.unlinkable {
				t.Errorf("%s: doctor waits for a link", name)
			}
			return nil
		}
		x.upgrade(report)
		var status strings.Builder
		if err := report.Print(&status, x.cluster, "cluster.toml"); err != nil {
			t.Fatal(err)
		}
		for _, said := range []string{fmt.Sprint(x.findings), status.String()} {
			if strings.Contains(said, "bfsd deploy --pause") != c.tooOld {
				t.Errorf("%s: %s", name, said)
			}
		}
	}
}

func TestNobodyIsToldToStopAClusterWithoutDisks(t *testing.T) {
	old := atLevel(9, 9)
	report := reportOf(observe.Status{Active: true, Peers: 3}, old, old, old, old)
	x := examination{cluster: &config.Cluster{Replicas: make([]config.Replica, 4), Durability: config.Memory}}
	x.upgrade(report)
	var status strings.Builder
	if err := report.Print(&status, x.cluster, "cluster.toml"); err != nil {
		t.Fatal(err)
	}
	for _, said := range []string{fmt.Sprint(x.findings), status.String()} {
		if strings.Contains(said, "Restart all replicas") || !strings.Contains(said, "a stop loses all files") {
			t.Error(said)
		}
	}
}

func TestClientsThatWouldLoseTheirLinksAreFound(t *testing.T) {
	cluster := &config.Cluster{Replicas: make([]config.Replica, 4), Clients: []config.Client{
		{ID: 100, Name: "desk"}, {ID: 101, Name: "vault", Backup: true}, {ID: 102, Name: "admin", Operator: true}, {ID: 103, Name: "off"},
	}}
	for release, want := range map[string]string{"": "[100] [101 103]", "0.9": "[100 101] [103]", "0.10": "[] []"} {
		status := observe.Status{Gateways: []observe.Gateway{{ID: 100}}}
		if release != "" {
			status.Releases = []observe.ClientRelease{{Release: release, Clients: []uint32{100, 101, 102, 103}}}
		}
		featureLevel := atLevel(5, 5)
		report := reportOf(status, featureLevel, featureLevel, featureLevel, featureLevel)
		if got := fmt.Sprint(report.OldClients(cluster)); got != want {
			t.Errorf("release %q: the old and the unseen are %s, want %s", release, got, want)
		}
	}
}

func TestDoctorSaysWhenToUpgradeAGateway(t *testing.T) {
	cluster := &config.Cluster{Replicas: make([]config.Replica, 4), Clients: []config.Client{{ID: 100, Name: "desk"}}}
	for _, c := range []struct {
		level    uint32
		gateway  string
		outdated bool
		want     string
	}{
		{8, "0.9", false, "together with the replicas"},
		{9, "0.9", true, "together with the replicas"},
		{10, "0.9", true, "before the replicas"},
		{10, "0.10", true, "after all replicas"},
	} {
		status := observe.Status{Releases: []observe.ClientRelease{{Release: c.gateway, Outdated: c.outdated, Clients: []uint32{100}}}}
		featureLevel := atLevel(c.level, c.level)
		x := examination{cluster: cluster}
		x.outdatedClients(reportOf(status, featureLevel, featureLevel, featureLevel, featureLevel))
		if got := fmt.Sprint(x.findings); !strings.Contains(got, c.want) {
			t.Errorf("release %s at level %d: %s, want %q", c.gateway, c.level, got, c.want)
		}
	}
}
