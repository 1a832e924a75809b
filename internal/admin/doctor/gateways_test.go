package doctor

import (
	"strings"
	"testing"

	"bfsd/replica/config"
	"bfsd/replica/observe"
)

func TestGatewaysAreJudgedByFPlusOneReplicas(t *testing.T) {
	open := observe.Gateway{ID: 100, NFS: "10.0.0.1:2049", Open: true}
	closed := observe.Gateway{ID: 100, NFS: open.NFS}
	old := observe.Gateway{ID: 100, Open: true}
	for _, tc := range []struct {
		name string
		said [4][]observe.Gateway
		want string
	}{
		{"a liar hides it", [4][]observe.Gateway{{open}, {open}, {closed}, nil}, "anybody"},
		{"a liar repeats itself", [4][]observe.Gateway{{open, open}, {closed}, {closed}, {closed}}, ""},
		{"a liar invents it", [4][]observe.Gateway{{open}, {}, {}, {}}, ""},
		{"an earlier gateway", [4][]observe.Gateway{{old}, {old}, {old}, {old}}, ""},
		{"earlier replicas", [4][]observe.Gateway{{closed}, {closed}, nil, nil}, ""},
		{"a firewall", [4][]observe.Gateway{{closed}, {closed}, {}, {}}, "no connection to replicas 2, 3, so its calls wait"},
	} {
		var report Report
		for i, said := range tc.said {
			report.Replicas = append(report.Replicas, Replica{Up: true, Status: observe.Status{ID: uint32(i), Gateways: said}})
		}
		found := report.gatewayFaults(&config.Cluster{Replicas: make([]config.Replica, 4)})
		if len(found) != min(1, len(tc.want)) || len(found) == 1 && !strings.Contains(found[0].What, tc.want) {
			t.Errorf("%s: %v, want %q", tc.name, found, tc.want)
		}
	}
}

func TestAdviceOnOpenGatewaysKeepsMountsWorking(t *testing.T) {
	var report Report
	for id := range uint32(4) {
		said := []observe.Gateway{{ID: 100, NFS: "10.0.0.1:2049", Open: true}}
		report.Replicas = append(report.Replicas, Replica{Up: true, Status: observe.Status{ID: id, Gateways: said}})
	}
	const want = "export-policy close --front-end '#100' --nfs-clients NETWORK"
	found := report.OpenGateways(&config.Cluster{Replicas: make([]config.Replica, 4)})
	if len(found) != 1 || !strings.Contains(found[0].Advice, want) {
		t.Errorf("got %v, want %q", found, want)
	}
}
