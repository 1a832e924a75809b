package main

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// Even in a data directory made with a plain mkdir, a replica protects users' files from other users of the machine. It
// also closes stores that an earlier release left open, damaged ones included, and logs that once.
func TestNobodyElseReadsAReplicasStore(t *testing.T) {
	tier.Slow(t)
	s := harness.Local(t)
	dir := filepath.Join(t.TempDir(), "cluster")
	s.Init(dir)
	data := filepath.Join(t.TempDir(), "data")
	store, aside := filepath.Join(data, "store"), filepath.Join(data, "store.damaged-1")
	for _, made := range []string{data, aside} {
		if err := os.Mkdir(made, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	mode := func(path string) fs.FileMode {
		info, err := os.Stat(path)
		if err != nil {
			return 0
		}
		return info.Mode()
	}
	run := func(open string) {
		t.Helper()
		r := s.Launch(s.Command(context.WithoutCancel(t.Context()), "replica", "--config", dir+"/cluster.toml", "--id", "0", "--key", dir+"/replica-0/key", "--dir", data))
		harness.Await(t, "the replica is up", func() bool { return s.Status(dir).Replicas[0].Up }, func() string { return r.Output.String() })
		r.Stop()
		for _, path := range []string{store, aside} {
			if mode(path) != fs.ModeDir|0o700 {
				t.Errorf("%s has the mode %v", path, mode(path))
			}
		}
		tables, err := filepath.Glob(filepath.Join(store, "*"))
		if err != nil || len(tables) == 0 {
			t.Fatalf("the store has no files: %v", err)
		}
		for _, path := range tables {
			if mode(path).Perm()&0o077 != 0 && filepath.Base(path) != "LOCK" { // which is empty
				t.Errorf("%s has the mode %v", path, mode(path))
			}
		}
		if says := r.Output.String(); strings.Count(says, "other users of this machine could read") != 1 || !strings.Contains(says, "store="+open) {
			t.Errorf("it does not say that %s was open, alone: %s", open, says)
		}
	}
	run(aside)
	if mode(data) != fs.ModeDir|0o755 {
		t.Errorf("the data directory, whose pid file is for others, has the mode %v", mode(data))
	}
	if err := os.Chmod(store, 0o755); err != nil { // as earlier releases did
		t.Fatal(err)
	}
	run(store)
	if err := os.Chmod(store, fs.ModeSetgid|0o770); err != nil {
		t.Fatal(err)
	}
	if err := clusterdir.KeepStorePrivate(data, nil); err != nil || mode(store).Perm() != 0o770 {
		t.Errorf("a store that was given a group has the mode %v, %v", mode(store), err)
	}
}
