package doctor

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/replica/config"
	"bfsd/replica/observe"
)

func TestOutdatedGatewaysAndBackupMachinesAreNamed(t *testing.T) {
	cluster := &config.Cluster{Replicas: make([]config.Replica, 4), Clients: []config.Client{
		{ID: 100, Name: "desk"}, {ID: 101, Name: "vault", Backup: true}, {ID: 102, Name: "admin", Operator: true},
	}}
	old := func(ids ...uint32) observe.ClientRelease {
		return observe.ClientRelease{Release: "0.11", Outdated: true, Clients: ids}
	}
	current := observe.ClientRelease{Release: "0.12", Clients: []uint32{100, 101}}
	nine := observe.ClientRelease{Release: "0.9", Outdated: true, Clients: []uint32{100}}
	ten := observe.ClientRelease{Release: "0.10", Clients: []uint32{100}}
	const same = "run the same"
	for _, tc := range []struct {
		name      string
		said      [4]observe.ClientRelease
		want, not string
	}{
		{"a gateway", [4]observe.ClientRelease{old(100), old(100)}, "gateway desk: it ran release 0.11", same},
		{"a backup machine", [4]observe.ClientRelease{old(101), old(101), current}, "backup machine vault: it ran release 0.11", same},
		{"a client that the file lacks", [4]observe.ClientRelease{old(107), old(107)}, "107", same},
		{"an operator's command", [4]observe.ClientRelease{old(102), old(102)}, same, "admin"},
		{"a liar", [4]observe.ClientRelease{old(100, 100), current, current, current}, same, "desk"},
		{"replicas that have missed its upgrade", [4]observe.ClientRelease{current, current, old(101), old(101)}, same, "vault"},
		{"a gateway of 0.9", [4]observe.ClientRelease{nine, nine}, "gateway desk: it ran release 0.9", same},
		{"its upgrade to 0.10", [4]observe.ClientRelease{ten, ten, nine, nine}, same, "desk"},
		{"no backup since the start", [4]observe.ClientRelease{}, "has used the key vault since", "desk"},
	} {
		var report Report
		for id, said := range tc.said {
			status := observe.Status{ID: uint32(id), Version: "0.12 abc", Gateways: []observe.Gateway{}, Releases: []observe.ClientRelease{said}}
			report.Replicas = append(report.Replicas, Replica{Up: true, Status: status})
		}
		x := examination{cluster: cluster}
		x.versions(report)
		if got := fmt.Sprint(x.findings); !strings.Contains(got, tc.want) || strings.Contains(got, tc.not) {
			t.Errorf("%s: %s", tc.name, got)
		}
	}
}
