package main

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/dump"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/server/spill"
	"bfsd/internal/test/harness"
	"bfsd/replica/config"
)

// The feature level of a cluster rises during an upgrade because earlier releases may have to execute the same operations. Nobody but this
// release has had to do with the data of a new cluster, even if a backup of an earlier one is in it.
func TestANewClusterBeginsWithTheNewestLevel(t *testing.T) {
	cluster, err := config.Load(filepath.Join(initCluster(t), "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	if level := fsstate.New(fsservice.FirstConfig(cluster)).FeatureLevel(); level != fsop.LevelNewest {
		t.Errorf("a new cluster begins with version %d, want %d", level, fsop.LevelNewest)
	}
	cluster.FeatureLevel = 0 // as in the files of releases 0.1 and 0.2
	state := fsstate.New(fsservice.FirstConfig(cluster))
	if state.FeatureLevel() != fsop.LevelFirst {
		t.Errorf("a cluster of an earlier release begins with version %d, want %d", state.FeatureLevel(), fsop.LevelFirst)
	}
	plan := clusterdir.Plan{Dir: filepath.Join(t.TempDir(), "new"), Hosts: strings.Split(harness.HostsHere(), ","), Port: 12050, Gateways: []string{"desk"}, Operators: []string{"operator"}, Durability: "disk"}
	if _, _, err := dump.NewCluster(t.Context(), plan, nil, cluster.Limits, cluster, state, spill.Beside(spill.Place{Output: t.TempDir()})); err != nil {
		t.Fatal(err)
	}
	if _, on := state.Snapshot().AuditLogSince(); on {
		t.Error("the restore has turned the audit log on")
	}
	if state.FeatureLevel() != fsop.LevelNewest {
		t.Errorf("a restored cluster begins at level %d, want %d", state.FeatureLevel(), fsop.LevelNewest)
	}
}
