package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// Four replicas share a disk that is far smaller than their file system. Users fill it, keep
// trying, remove files and write again. All replicas stay up, and no file is lost.
func TestReplicasDoNotFillTheirDisk(t *testing.T) {
	tier.Long(t)
	prereq.Kernel(t, netns.Available())
	s, dir := harness.Local(t), t.TempDir()
	addr := fmt.Sprintf("%s:%d", s.Host(), harness.FreePort(t))
	up := s.Command(context.WithoutCancel(t.Context()), "up", "--dir", dir, "--nfs", addr, "--max-bytes", "1GiB")
	small := exec.CommandContext(context.WithoutCancel(t.Context()), "unshare", append([]string{
		"--mount", "sh", "-c", `mount -t tmpfs -o size=300m small "$0" && exec "$@"`, dir,
	}, up.Args...)...)
	small.Env = up.Env
	server := s.Launch(small)
	server.AwaitReady()
	dir = fmt.Sprintf("/proc/%d/root%s", small.Process.Pid, dir) // only its processes see the disk
	room := func() uint64 {
		if files := s.Status(dir).Files(); files != nil {
			return files.DiskRoom
		}
		return 0
	}
	harness.Await(t, "a limit", func() bool { return room() > 0 }, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })

	root, c := harness.MountLibrary(t, addr)
	const size = 1 << 20
	write := func(i int) nfs3.Status {
		_, err := c.WriteFile(t.Context(), root, fmt.Sprint(i), bytes.Repeat([]byte{byte(i)}, size), 0o644)
		status, answered := nfsclient.Status(err)
		if !answered {
			t.Fatalf("writing file %d: %v", i, err)
		}
		return status
	}
	held := 0
	for ; write(held) == nfs3.OK; held++ {
		if held == 400 {
			t.Fatal("the files take more space than the disk has")
		}
	}
	for i := range 40 { // more than the log holds
		if status := write(held); status != nfs3.ErrNoSpc {
			t.Fatalf("try %d: %v", i, status)
		}
	}
	code, out, _ := cliRun(t, "status", "--config", dir+"/cluster.toml", "--timeout", "1m")
	if code != exit.OK || !strings.Contains(out, "for lack of space on the disks of replica") {
		t.Errorf("status exits with %d and says:\n%s", code, out)
	}
	for i := range 2 {
		if _, err := c.Remove(t.Context(), root, fmt.Sprint(i)); err != nil {
			t.Fatalf("removing file %d: %v", i, err)
		}
	}
	if status := write(0); status != nfs3.OK {
		t.Errorf("writing again: %v", status)
	}
	for i := 2; i < held; i++ {
		found, err := c.Lookup(t.Context(), root, fmt.Sprint(i))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := c.ReadFile(t.Context(), found.Object); err != nil || !bytes.Equal(got, bytes.Repeat([]byte{byte(i)}, size)) {
			t.Errorf("file %d has changed: %v", i, err)
		}
	}
	t.Logf("the disks had room for %d files of 1 MiB", held)
	s.AwaitEqualRoots(dir)
}
