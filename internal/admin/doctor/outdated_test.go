package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

func TestAnOutdatedFileIsNamed(t *testing.T) {
	file := &config.Cluster{Replicas: make([]config.Replica, 4), Clients: []config.Client{{ID: 100}, {ID: 102, Operator: true}}}
	admin, desk := t.TempDir(), t.TempDir()
	kit.Must(t, os.Mkdir(filepath.Join(admin, "operator-102"), 0o700))
	rescued := observe.ClientStatus{Operators: []uint32{12_345}, Configured: []uint32{100, 12_345, 12_345}, Appointed: []uint32{12_345}, Highest: 12_345}
	grown := observe.ClientStatus{Operators: []uint32{102}, Configured: []uint32{100, 102, 103}, Highest: 103}
	handedOver := observe.ClientStatus{Operators: []uint32{103}, Configured: []uint32{100}, Appointed: []uint32{102}, Removed: []uint32{102}, Highest: 103}
	behind := observe.ClientStatus{Operators: []uint32{101}, Configured: []uint32{100, 101}, Highest: 101}
	for name, tc := range map[string]struct {
		dir      string
		said     observe.ClientStatus
		replicas int
		want     string
	}{
		"after a rescue":          {desk, rescued, 2, "is outdated: its operator 102"},
		"a liar":                  {admin, rescued, 1, "[]"},
		"half a digest":           {admin, observe.ClientStatus{Revoked: make([]byte, 48)}, 4, "[]"},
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

func TestAFileThatChangesOperatorsIsJudgedAtAReplica(t *testing.T) {
	// A file has dropped 102. Commands have removed 104, and added 105 and the gateway 106.
	now := &observe.ClientStatus{
		Operators: []uint32{103, 105}, Configured: []uint32{103}, Added: []uint32{105, 106},
		Appointed: []uint32{103, 104}, Removed: []uint32{104}, Highest: 106,
	}
	report := Report{Replicas: make([]Replica, 4)}
	report.Replicas[0].Clients, report.Replicas[1].Clients = now, now
	for want, files := range map[string][][]wire.ClientID{
		"[]":                      {{103, 104}, {103, 105}, {103, 105, 106}, {103, 105, 107}, {123_456}},
		"drop the operators 105 ": {{103}, {103, 104, 107}, {103, 123_456}},
		"drop the operators 103":  {{}, {105}, {107}},
		"its operator 102":        {{102}, {102, 103, 104, 105}},
	} {
		for _, operators := range files {
			file := new(config.Cluster)
			for _, id := range operators {
				file.Clients = append(file.Clients, config.Client{ID: id, Operator: true})
			}
			x := examination{Options: Options{ID: new(uint32)}, file: file, cluster: file}
			x.outdatedFile(report)
			if got := fmt.Sprint(x.findings); !strings.Contains(got, want) {
				t.Errorf("operators %v: got %s, want %s", operators, got, want)
			}
		}
	}
}

func TestAFileThatChangesNoMemberIsNamed(t *testing.T) {
	// Commands have added the operator 103, and removed 104.
	now := &observe.ClientStatus{
		Operators: []uint32{102, 103}, Configured: []uint32{100, 102}, Added: []uint32{103},
		Appointed: []uint32{102}, Removed: []uint32{104}, Highest: 104,
	}
	report := Report{Replicas: make([]Replica, 4)}
	for i := range 2 {
		report.Replicas[i].Up, report.Replicas[i].Clients = true, now
		report.Replicas[i].FeatureLevel = &observe.LevelStatus{InForce: uint32(fsop.LevelSignedMembers)}
	}
	admin := t.TempDir()
	kit.Must(t, os.Mkdir(filepath.Join(admin, "operator-102"), 0o700))
	desk, ann, bob := config.Client{ID: 100}, config.Client{ID: 102, Operator: true}, config.Client{ID: 103, Operator: true}
	heir := func(age time.Duration) config.Client {
		return config.Client{ID: 123_456, Operator: true, Name: fsop.HeirName(fsop.Time(time.Now().Add(-age).UnixNano()))}
	}
	for want, files := range map[string][][]config.Client{
		"[]":                                   {{desk, ann, bob}, {desk, ann, bob, {ID: 104}}, {heir(0)}},
		"lacks the clients 103, which keep":    {{desk, ann}},
		"lists the clients 101, which have no": {{desk, {ID: 101}, ann, bob}},
		"it has none of the present operators": {{desk}, {desk, {ID: 104, Operator: true}}, {heir(25 * time.Hour)}},
	} {
		for _, clients := range files {
			file := &config.Cluster{Clients: clients}
			x := examination{Options: Options{Config: filepath.Join(admin, "cluster.toml")}, file: file, cluster: file}
			x.outdatedFile(report)
			if got := fmt.Sprint(x.findings); !strings.Contains(got, want) {
				t.Errorf("clients %v: got %s, want %s", clients, got, want)
			}
		}
	}
}
