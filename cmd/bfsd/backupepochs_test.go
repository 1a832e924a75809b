package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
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
		bfsd(says, append([]string{"backup", "create", "--config", first(), "--key", dir + "/backup-101/key", "-o", archives[len(archives)-1]}, more...)...)
	}
	up, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	export("signed by")

	for _, change := range [][]string{
		{"grow", "--hosts", strings.SplitN(harness.HostsHere(), ",", 2)[1], "--port", strconv.Itoa(harness.FreePort(t))},
		{"shrink"},
	} {
		var said kit.Buffer
		ended := make(chan int, 1)
		go func() {
			ended <- run(t.Context(), slices.Concat([]string{"member"}, change, []string{"--config", file}), &said, &said)
		}()
		harness.Await(t, "bfsd member "+change[0], func() bool {
			export("signed by")
			time.Sleep(tier.Stretch(500*time.Millisecond, 0)) // each archive is checked below
			return len(ended) > 0 || t.Failed()
		}, said.String)
		code := harness.Receive(t, "its exit code", ended)
		if code != exit.OK || t.Failed() {
			t.Fatalf("bfsd member %v exits with %d:\n%s", change, code, &said)
		}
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
		bfsd("signed by", "backup", "verify", archive, "--drop-unsigned", "--trust", first())
		bfsd("signed by", "backup", "verify", archive, "--drop-unsigned", "--trust", file)
	}

	fresh := harness.ImportCluster(t, last, "--trust", first())
	harness.CheckpointFrequently(t, fresh)
	_, addr = harness.StartUp(s, fresh)
	root, c = harness.MountLibrary(t, addr)
	if got := tree(t, c, root, "", nil)["/late"].Data; got != "in epoch 2" {
		t.Errorf("the restored file has %q", got)
	}
	bfsd("", "member", "rotate-keys", "--config", fresh+"/cluster.toml")
	bfsd("of epoch 1", "backup", "create", "--config", fresh+"/cluster.toml", "-o", out+"/fresh.tar")
}
