package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func TestABackupPassesOnlyIfTheClusterSignedAllOfIt(t *testing.T) {
	tier.Check(t)
	s, own, foreign, saved := harness.Local(t), t.TempDir(), initCluster(t), t.TempDir()
	harness.InitFrequent(t, own)
	up, addr := harness.StartUp(s, own)
	root, c := s.MountLibrary(addr)
	t.Chdir(own)
	typeIn(t, "backup create --output "+saved+"/signed.tar", exit.OK)
	typeIn(t, "mirror --dir "+saved+"/mirror", exit.OK)
	// The last file must lie between two checkpoints.
	for i, unsigned := 0, false; !unsigned; i++ {
		_, err := c.As(0, 0).WriteFile(t.Context(), root, fmt.Sprint(i), []byte("x"), 0o644)
		kit.Must(t, err)
		r := s.AwaitEqualRoots(own).Replicas[0]
		unsigned = r.Committed >= r.Stable+3 && r.Committed <= r.Stable+6
	}
	up.Stop()
	typeIn(t, "backup create --stopped 0 --output "+saved+"/stopped.tar", exit.OK, "--no-trust")

	const restore = "backup restore --hosts a,b,c,d --dir NEW "
	check := func(line string, code int, says string) {
		t.Helper()
		made := filepath.Join(t.TempDir(), "new")
		typeIn(t, strings.NewReplacer("NEW", made, "@", saved+"/").Replace(line), code, says)
		if _, err := os.Stat(made); err == nil && code != exit.OK {
			t.Errorf("bfsd %s fails, but has written its result", line)
		}
	}
	readers := []string{"backup verify @signed.tar", "backup verify --json @mirror", restore + "@signed.tar", "fsck --mirror @mirror"}
	for _, line := range readers {
		check(line, exit.OK, "whose keys are as cluster.toml says")
	}
	for _, line := range []string{"backup verify @stopped.tar", restore + "@stopped.tar"} {
		check(line, exit.Failure, "nobody signed its changes")
		check(line+" --trust cluster.toml", exit.Failure, "nobody signed its changes")
		check(line+" --no-trust", exit.OK, "signed by nobody")
		check(line+" --drop-unsigned", exit.OK, "whose keys are as cluster.toml says")
	}

	const fromMirror = "backup create --mirror @mirror --output NEW"
	t.Chdir(foreign)
	for _, line := range append(readers, fromMirror) {
		check(line, exit.Damaged, "is of cluster")
		check(line+" --no-trust", exit.OK, "signed by")
		check(line+" --no-trust --trust cluster.toml", exit.Usage, "--no-trust")
	}

	t.Chdir(t.TempDir())
	if _, err := os.Stat("/etc/bfsd/cluster.toml"); err != nil {
		for _, line := range readers {
			check(line, exit.Usage, "found no cluster.toml")
		}
		check(fromMirror, exit.OK, "signed by")
	}
	t.Setenv("BFSD_CONFIG", foreign+"/cluster.toml")
	for _, line := range append(readers, fromMirror) {
		check(line, exit.Damaged, "is of cluster")
	}
}
