package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/spill"
	"bfsd/internal/test/harness"
	"bfsd/replica/config"
)

// The rules of a cluster rise during an upgrade because earlier releases may have to execute the same operations. Nobody but this
// release has had to do with the data of a new cluster, even if a backup of an earlier one is in it.
func TestANewClusterBeginsWithTheNewestRules(t *testing.T) {
	cluster, err := config.Load(filepath.Join(initCluster(t), "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	if rules := fsstate.New(clusterFileSystem(cluster)).Rules(); rules != fsstate.RulesNewest {
		t.Errorf("a new cluster begins with version %d, want %d", rules, fsstate.RulesNewest)
	}
	cluster.Rules = 0 // as in the files of releases 0.1 and 0.2
	state := fsstate.New(clusterFileSystem(cluster))
	if state.Rules() != fsstate.RulesFirst {
		t.Errorf("a cluster of an earlier release begins with version %d, want %d", state.Rules(), fsstate.RulesFirst)
	}
	c := importCmd{Dir: filepath.Join(t.TempDir(), "new"), Gateways: []string{"desk"}}
	flags := clusterFlags{Dir: c.Dir, Hosts: strings.Split(harness.HostsHere(), ","), Port: 12050, Gateways: c.Gateways, Operators: []string{"operator"}, Durability: "disk"}
	if err := c.found(&process{ctx: t.Context(), stdout: io.Discard, stderr: io.Discard}, flags, cluster.Limits, cluster, state, spill.Beside(t.TempDir())); err != nil {
		t.Fatal(err)
	}
	if state.Rules() != fsstate.RulesNewest {
		t.Errorf("an imported cluster begins with version %d, want %d", state.Rules(), fsstate.RulesNewest)
	}
}
