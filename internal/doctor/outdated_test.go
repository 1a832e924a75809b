package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

func TestAnOutdatedFileIsNamed(t *testing.T) {
	file := &config.Cluster{Replicas: make([]config.Replica, 4), Clients: []config.Client{{ID: 100}, {ID: 102, Operator: true}}}
	admin, desk := t.TempDir(), t.TempDir()
	kit.Must(t, os.Mkdir(filepath.Join(admin, "operator-102"), 0o700))
	rescued := observe.ClientStatus{Operators: []uint32{12_345}, Configured: []uint32{100, 12_345, 12_345}, Highest: 12_345}
	grown := observe.ClientStatus{Operators: []uint32{102}, Configured: []uint32{100, 102, 103}, Highest: 103}
	handedOver := observe.ClientStatus{Operators: []uint32{103}, Configured: []uint32{100}, Removed: []uint32{102}, Highest: 103}
	behind := observe.ClientStatus{Operators: []uint32{101}, Configured: []uint32{100, 101}, Highest: 101}
	for name, tc := range map[string]struct {
		dir      string
		said     observe.ClientStatus
		replicas int
		want     string
	}{
		"after a rescue":          {desk, rescued, 2, "is outdated: its operator 102"},
		"a liar":                  {admin, rescued, 1, "[]"},
		"a later client":          {admin, grown, 2, "lacks the clients 103"},
		"the same at a gateway":   {desk, grown, 4, "[]"},
		"older than commands":     {admin, handedOver, 4, "[]"},
		"a rescue that has begun": {desk, behind, 4, "[]"},
	} {
		report := Report{Replicas: make([]Replica, 4)}
		for i := range tc.replicas {
			report.Replicas[i].Clients = &tc.said
		}
		x := examination{Options: Options{Config: filepath.Join(tc.dir, "cluster.toml")}, file: file, cluster: file}
		x.outdatedFile(report)
		if got := fmt.Sprint(x.findings); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
