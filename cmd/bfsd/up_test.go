package main

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/server"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// After root has run bfsd up once in a user's directory, that user can still run it: all files belong to the user.
func TestRootLeavesAClusterToItsUser(t *testing.T) {
	tier.Check(t)
	prereq.Root(t)
	const user = 65534
	s := harness.Local(t)
	dir := filepath.Join(t.TempDir(), "cluster")
	args := []string{"up", "--dir", dir, "--nfs", s.Addr(harness.FreePort(t))}
	s.Start(args...).Stop()
	everyFile := func(do func(path string, info fs.FileInfo) error) {
		t.Helper()
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := d.Info()
			if err != nil {
				return err
			}
			return do(path, info)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	everyFile(func(path string, _ fs.FileInfo) error { return os.Lchown(path, user, user) })
	for _, path := range []string{"lock", "replica-0/lock", "replica-0/log", "replica-1/store"} { // root makes them anew
		if err := os.RemoveAll(filepath.Join(dir, path)); err != nil {
			t.Fatal(err)
		}
	}
	up := s.Start(args...)
	s.AwaitEqualRoots(dir)
	command := s.Command(t.Context(), "gateway", "add", "laptop", "--config", filepath.Join(dir, "cluster.toml"))
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	up.Stop()
	everyFile(func(path string, info fs.FileInfo) error {
		if owner := info.Sys().(*syscall.Stat_t); owner.Uid != user || owner.Gid != user {
			t.Errorf("%s belongs to user %d and group %d", path, owner.Uid, owner.Gid)
		}
		return nil
	})
}

// bfsd up does not outlive the processes that it runs.
func TestUpEndsWithItsLastProcess(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	up, _ := harness.StartUp(s, dir)
	for _, member := range []string{"replica-0", "replica-1", "replica-2", "replica-3", "gateway-100"} {
		text, err := os.ReadFile(filepath.Join(dir, member, "pid"))
		if err != nil {
			t.Fatal(err)
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	harness.Receive(t, "bfsd up to end", up.Ended)
	if up.Err == nil || !strings.Contains(up.Output.String(), "as all others have") {
		t.Errorf("bfsd up ends with %v and says:\n%s", up.Err, up.Output)
	}
}

// The children of a killed bfsd up keep their stores, ports and keys until they have shut down.
func TestUpWaitsForTheChildrenOfAKilledOne(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	args := []string{"up", "--dir", dir, "--nfs", s.Addr(harness.FreePort(t)), "--status", s.Addr(0)}
	killed := s.Start(args...)
	// The children run for as long as their lifeline has a writer.
	lifeline, err := os.OpenFile("/proc/"+strconv.Itoa(harness.ReadPid(t, dir, 0))+"/fd/3", os.O_WRONLY, 0)
	kit.Must(t, err)
	defer lifeline.Close()
	killed.Kill()
	up := s.Launch(s.Command(context.WithoutCancel(t.Context()), args...))
	harness.Await(t, "a message", func() bool { return strings.Contains(up.Output.String(), "bfsd") }, up.Output.String)
	if !strings.Contains(up.Output.String(), "waiting for the processes") {
		t.Fatal("bfsd up does not wait")
	}
	kit.Must(t, lifeline.Close())
	up.AwaitReady()
	s.AwaitEqualRoots(dir)
}

// The size of an existing file system changes by a signed command, not by a flag of bfsd up, which says so.
func TestUpSaysThatAFlagDoesNotResize(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	args := []string{"up", "--dir", t.TempDir(), "--nfs", s.Addr(harness.FreePort(t)), "--max-bytes", "64MiB"}
	s.Start(args...).Stop()
	up := s.Start(args...)
	up.Stop()
	if strings.Contains(up.Output.String(), "resize") {
		t.Errorf("the size is the same, but bfsd up says:\n%s", up.Output)
	}
	up = s.Start(append(args, "--max-bytes", "8MiB")...)
	up.Stop()
	if !strings.Contains(up.Output.String(), "--max-bytes 8388608") {
		t.Errorf("the size is another, but bfsd up says only:\n%s", up.Output)
	}
}

// A server that listens on all addresses can be mounted at one of them.
func TestThePrintedMountCommandNamesAnAddress(t *testing.T) {
	for addr, want := range map[string]string{
		"[::]:12049": " 127.0.0.1:/ /mnt", "0.0.0.0:12049": " 127.0.0.1:/ /mnt", "192.0.2.1:12049": " 192.0.2.1:/ /mnt", "[2001:db8::1]:12049": " [2001:db8::1]:/ /mnt",
	} {
		if command := (frontendFlags{Rpcbind: server.RpcbindOff}).mountCommand(addr, true); !strings.HasSuffix(command, want) {
			t.Errorf("%s: %s", addr, command)
		}
	}
}

// bfsd up runs any gateway that the cluster accepts, and without one the replicas, because only they can register another.
func TestAClusterOutlivesItsGateway(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	config := filepath.Join(dir, "cluster.toml")
	args := []string{"up", "--dir", dir, "--nfs", s.Addr(harness.FreePort(t)), "--max-bytes", "64MiB"}
	up := s.Start(args...)
	s.Run("gateway", "remove", "gateway", "--config", config)
	up.Stop()
	up = s.Launch(s.Command(context.WithoutCancel(t.Context()), args...))
	s.Run("gateway", "add", "desk", "--config", config)
	up.Stop()
	if !strings.Contains(up.Output.String(), "gateway add") {
		t.Errorf("the only gateway has been removed, and bfsd up says:\n%s", up.Output)
	}
	s.Start(args...).Stop()
}

// A refused mount is an answer, too.
func TestUpStartsAlthoughTheRootIsNotExported(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	s.Init(dir, "--max-bytes", "64MiB")
	file := filepath.Join(dir, "cluster.toml")
	kit.Write(t, file, kit.Read(t, file)+"\n[[export]]\npath = '/home'\n", 0o644)
	up, addr := harness.StartUp(s, dir)
	if !strings.Contains(up.Output.String(), "/ is not exported") {
		t.Errorf("bfsd up does not say that its mount command needs another path:\n%s", up.Output)
	}
	_, err := s.Library(addr).Mount(t.Context(), "/home")
	kit.Must(t, err)
}

// bfsd up gives replicas addresses of this machine. It must not do that to an operator's cluster.toml.
func TestUpLeavesTheClusterOfOtherMachinesAlone(t *testing.T) {
	dir := t.TempDir()
	cliOK(t, "init", "--dir", dir, "--hosts", "192.0.2.1,192.0.2.2,192.0.2.3,192.0.2.4")
	kit.Must(t, os.RemoveAll(dir+"/replica-0"), os.RemoveAll(dir+"/replica-1"))
	before := kit.Read(t, dir+"/cluster.toml")
	code, _, errs := cliRun(t, "up", "--dir", dir, "--nfs", "127.0.0.1:0")
	if code != exit.Failure || !strings.Contains(errs, "2 of 4 replicas cannot run") {
		t.Errorf("bfsd up exits with %d: %s", code, errs)
	}
	if kit.Read(t, dir+"/cluster.toml") != before {
		t.Error("bfsd up has changed cluster.toml")
	}
}
