package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

func TestASecondStoreStartsOnceTheFirstIsSetAsideOnItsOwnDisk(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cluster")
	cluster, err := clusterdir.Plan{Dir: dir, Hosts: []string{"a", "b", "c", "d"}, Port: 12050}.Create(config.Limits{}, nil, nil)
	kit.Must(t, err)
	second := clusterdir.DefaultPlace(cluster, filepath.Join(dir, "cluster.toml"), 0)
	second.Key = cluster.Replicas[0].Key
	first := second
	first.Dir = t.TempDir()
	kit.Must(t, os.Symlink(t.TempDir(), filepath.Join(first.Dir, "store")))
	for _, data := range []string{first.Dir, second.Dir} {
		kit.Write(t, filepath.Join(data, "lock"), "", 0o600)
		kit.Write(t, filepath.Join(data, "store/blocks"), "", 0o600)
	}
	kit.Must(t, first.Record(nil))

	advice := "bfsd set-aside --dir " + first.Dir
	if err := second.Check(); !strings.Contains(fmt.Sprint(err), advice) {
		t.Errorf("a start with the second store: %v; want a refusal with %q", err, advice)
	}
	_, err = setStoreAside(first.Dir, nil)
	kit.Must(t, err)
	kit.Must(t, second.Check())
}
