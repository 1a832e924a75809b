package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/files"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// A client of the original keeps its handle while the original, its copy and a moved directory take turns.
func TestOnlyTheOriginalServesItsMounts(t *testing.T) {
	tier.Check(t)
	s, top := harness.Local(t), t.TempDir()
	original, copied, moved := filepath.Join(top, "original"), filepath.Join(top, "copy"), filepath.Join(top, "moved")
	up, addr := harness.StartUp(s, original)
	root, _ := s.MountLibrary(addr)
	up.Stop()
	kit.Output(t, exec.Command("cp", "-a", original, copied))

	serves := func(dir string, want bool, flags ...string) {
		t.Helper()
		up, addr := harness.StartUp(s, dir, flags...)
		defer up.Stop()
		_, err := s.Library(addr).GetAttr(t.Context(), root)
		if stale := isStatus(err, nfs3.ErrStale) || isStatus(err, nfs3.ErrBadHandle); stale == want || (!stale && err != nil) {
			t.Errorf("%s answers the original's handle with %v", dir, err)
		}
		said := up.Output.String()
		if strings.Contains(said, "This is a copy of "+original) == want || (!want && !strings.Contains(said, "-o port=")) {
			t.Errorf("%s says:\n%s", dir, said)
		}
	}
	serves(copied, false)
	serves(original, true)
	kit.Must(t, os.Rename(original, moved))
	serves(copied, false)
	serves(moved, true)
	serves(copied, true, "--take-over")
	serves(copied, true)
}

// Commands and gateways find replicas by the addresses in cluster.toml, and both have the same keys.
func TestACopyLeavesTheAddressesOfItsOriginal(t *testing.T) {
	tier.Check(t)
	s, top := harness.Local(t), t.TempDir()
	original, copied := filepath.Join(top, "original"), filepath.Join(top, "copy")
	run := func(dir string) (addresses []string) {
		t.Helper()
		up, _ := harness.StartUp(s, dir)
		up.Stop()
		cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
		kit.Must(t, err)
		for _, r := range cluster.Replicas {
			addresses = append(addresses, r.Peer, r.NFS, r.Status)
		}
		return addresses
	}
	taken := run(original)
	kit.Output(t, exec.Command("cp", "-a", original, copied))
	for _, address := range run(copied) {
		if slices.Contains(taken, address) {
			t.Errorf("the copy listens at the original's %s", address)
		}
	}
}

func TestNothingInAFreshCopyReachesTheOriginal(t *testing.T) {
	tier.Check(t)
	s, top := harness.Local(t), t.TempDir()
	original, copied := filepath.Join(top, "original"), filepath.Join(top, "copy")
	up, _ := harness.StartUp(s, original)
	up.Stop()
	store, disk := filepath.Join(original, "replica-1", "store"), filepath.Join(top, "disk")
	kit.Must(t, os.Rename(store, disk), os.Symlink(disk, store))
	kit.Output(t, exec.Command("cp", "-a", original, copied))
	file := filepath.Join(copied, "cluster.toml")
	refuses := func(line, want string) {
		t.Helper()
		cmd := s.Command(kit.Within(t, 20*time.Second), strings.Fields(line)...)
		cmd.Dir = copied
		said, err := cmd.CombinedOutput()
		if err == nil || !strings.Contains(string(said), want) {
			t.Fatalf("bfsd %s: %v\n%s", line, err, said)
		}
	}
	for _, line := range []string{
		"snapshot delete --all", "status", "doctor", "wait", "put --key k . /", "backup create -o b.tar", "mirror --dir m",
		"gateway --key k", "replica --id 0", "deploy", "member list", "init --replace 0 --dir .", "rescue begin --dir r cluster.toml",
	} {
		refuses(line, "is a copy of "+original)
	}
	_, err := files.Open(t.Context(), files.Options{Config: file, Key: "k"})
	if err == nil || !strings.Contains(err.Error(), "is a copy of "+original) {
		t.Errorf("package files: %v", err)
	}
	refuses("up --dir . --nfs "+s.Addr(s.NFSPort()), "cp -aL")
	refuses("set-aside --dir replica-1", "cp -aL")
	s.Run("backup", "create", "--config", file, "--stopped", "0", "-o", filepath.Join(top, "cold.tar"))
	kit.Must(t, os.Rename(original, original+".renamed"))
	refuses("replica --id 1", "cp -aL")
}
