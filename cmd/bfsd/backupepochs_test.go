package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

func TestTheFirstClusterFileMakesAndProvesBackupsOfAllEpochs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s, dir, out := harness.Local(t), t.TempDir(), t.TempDir()
	harness.InitFrequent(t, dir)
	file := filepath.Join(dir, "cluster.toml")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	first := func() string { // with no chain beside it
		path := filepath.Join(t.TempDir(), "cluster.toml")
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	bfsd := func(says string, args ...string) {
		t.Helper()
		if code, out, errs := cliRun(t, args...); code != exit.OK || !strings.Contains(out+errs, says) {
			t.Errorf("bfsd %v exits with %d, and should say %q:\n%s%s", args, code, says, out, errs)
		}
	}
	var archives []string
	export := func(says string, more ...string) {
		t.Helper()
		archives = append(archives, filepath.Join(out, fmt.Sprint(len(archives), ".tar")))
		bfsd(says, append([]string{"export", "--config", first(), "--key", dir + "/backup-101/key", "-o", archives[len(archives)-1]}, more...)...)
	}
	up, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	export("signed by")

	changed := make(chan struct{})
	go func() {
		defer close(changed)
		bfsd("", "member", "grow", "--config", file, "--hosts", strings.SplitN(harness.HostsHere(), ",", 2)[1], "--port", strconv.Itoa(harness.FreePort(t)))
		bfsd("", "member", "shrink", "--config", file)
	}()
	for done := false; !done && !t.Failed(); {
		select {
		case <-changed:
			done = true
		default:
			export("signed by")
		}
	}
	if <-changed; t.Failed() {
		return
	}
	if _, err := c.WriteFile(t.Context(), root, "late", []byte("in epoch 2"), 0o644); err != nil {
		t.Fatal(err)
	}
	export("of epoch 2")
	last := archives[len(archives)-1]
	up.Stop()
	for id, says := range map[string]string{"0": "root", "6": "epoch 1, which has ended"} {
		export(says, "--stopped", id, "--dir", dir+"/replica-"+id)
		bfsd("is sound", "fsck", "--config", first(), "--id", id, "--dir", dir+"/replica-"+id)
	}
	for _, archive := range archives {
		bfsd("signed by", "import", "--check", archive, "--trust", first())
		bfsd("signed by", "import", "--check", archive, "--trust", file)
	}

	fresh := harness.ImportCluster(t, last, "--trust", first())
	harness.CheckpointFrequently(t, fresh)
	_, addr = harness.StartUp(s, fresh)
	root, c = harness.MountLibrary(t, addr)
	if got := tree(t, c, root, "", nil)["/late"].Data; got != "in epoch 2" {
		t.Errorf("the restored file has %q", got)
	}
	bfsd("", "member", "rotate-keys", "--config", fresh+"/cluster.toml")
	bfsd("of epoch 1", "export", "--config", fresh+"/cluster.toml", "-o", out+"/fresh.tar")
}
