package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

// listing lists everything below a directory with all properties that a change would alter.
func listing(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		fmt.Fprintln(&all, path, info.Mode(), info.Size(), info.ModTime())
		return nil
	})
	kit.Must(t, err)
	return all.String()
}

// An administrator inspects a stopped replica's data as root, although another user owns them. That must not create or
// change anything, neither there nor behind a symbolic link, whatever the user has put there.
func TestLookingAtAStoppedReplicaChangesNothing(t *testing.T) {
	tier.Slow(t)
	dir := initCluster(t)
	conf, home := filepath.Join(dir, "cluster.toml"), filepath.Join(dir, "replica-0")
	cluster, err := config.Load(conf)
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(store.Options{
		Dir: filepath.Join(home, "store"), Durability: store.Disk, Owner: replica.StoreOwner(cluster, 0), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	victim := filepath.Join(dir, "victim")
	look := func(what string) {
		t.Helper()
		before := listing(t, dir)
		if code, out, errs := cliRun(t, "fsck", "--config", conf, "--id", "0"); code != exit.OK {
			t.Errorf("%s: fsck exits with %d: %s%s", what, code, out, errs)
		}
		if code, _, errs := cliRun(t, "backup", "create", "--config", conf, "--stopped", "0", "-o", "-"); code != exit.Failure || !strings.Contains(errs, "checkpoint") {
			t.Errorf("%s: export without a checkpoint exits with %d: %s", what, code, errs)
		}
		if after := listing(t, dir); after != before {
			t.Fatalf("%s: they changed something; before:\n%safter:\n%s", what, before, after)
		}
	}
	look("without a lock")
	if err := os.WriteFile(victim, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	lock := filepath.Join(home, "store", "LOCK")
	if err := os.Remove(lock); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{lock: victim, filepath.Join(home, "lock"): filepath.Join(dir, "made")} {
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	look("with symbolic links")
	mark := filepath.Join(home, "store", "high-water")
	if err := errors.Join(os.Remove(mark), syscall.Mkfifo(mark, 0o600)); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := cliRun(t, "fsck", "--config", conf, "--id", "0"); code != exit.Failure || !strings.Contains(errs, "it is not a regular file") {
		t.Errorf("with a pipe in the place of a file fsck exits with %d: %s", code, errs)
	}
	if err := os.Remove(filepath.Join(home, "lock")); err != nil {
		t.Fatal(err)
	}
	release, err := clusterdir.Lock(home)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if code, _, errs := cliRun(t, "fsck", "--config", conf, "--id", "0"); code != exit.Failure || !strings.Contains(errs, "another bfsd process") {
		t.Errorf("fsck of a replica that runs exits with %d: %s", code, errs)
	}
}
