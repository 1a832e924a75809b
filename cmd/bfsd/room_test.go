package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/fsstate"
	"bfsd/internal/clusterdir"
	"bfsd/internal/doctor"
	"bfsd/internal/exit"
	"bfsd/internal/fsservice"
	"bfsd/internal/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Four replicas share a disk that is far smaller than their file system. Users fill it, keep trying, remove files and write again. All
// replicas stay up, and no file is lost.
func TestReplicasDoNotFillTheirDisk(t *testing.T) {
	tier.Long(t)
	prereq.Kernel(t, netns.Available())
	s, dir := harness.Local(t), t.TempDir()
	addr := fmt.Sprintf("%s:%d", s.Host(), harness.FreePort(t))
	up := s.Command(context.WithoutCancel(t.Context()), "up", "--dir", dir, "--nfs", addr, "--durability", "os", "--max-bytes", "1GiB")
	small := exec.CommandContext(context.WithoutCancel(t.Context()), "unshare", append([]string{
		"--mount", "sh", "-c", `mount -t tmpfs -o size=300m small "$0" && exec "$@"`, dir,
	}, up.Args...)...)
	small.Env = up.Env
	server := s.Launch(small)
	select {
	case <-server.Ready:
	case <-server.Ended:
		t.Fatalf("bfsd up ended: %v", server.Err)
	}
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
	if code, out, _ := cliRun(t, "status", "--config", dir+"/cluster.toml"); code != exit.OK || !strings.Contains(out, "for lack of room on the disks of replica") {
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

// A replica votes at most every few seconds, when the room on its disk has changed considerably. It withdraws the vote when the disk is no limit.
func TestVotesFollowTheDisk(t *testing.T) {
	cluster, _, err := config.Generate(config.Options{Replicas: []config.Addresses{{Peer: "127.0.0.1:1001"}}})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		size := cluster.Limits.MaxBytes
		c := clusterFileSystem(cluster)
		c.Rules = fsstate.RulesNewest
		fs := fsstate.New(c)
		front := &countingFront{ownFront: ownFront{fsservice.New(fs, time.Hour), wire.ClientID(0)}}
		var disk uint64
		voter := roomVoter{
			room: func() (uint64, error) {
				if disk == 0 {
					return 0, errors.New("no disk usage")
				}
				return disk, nil
			},
			state: func(context.Context) (replica.Snapshot, bool) { return front.service.Snapshot(), true },
			front: front, log: slog.New(slog.DiscardHandler),
		}
		run := func(d time.Duration) { // of the fake clock
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			voter.run(ctx)
		}
		for _, step := range []struct{ disk, limit, votes uint64 }{
			{2 * size, 0, 0},
			{size * 3 / 2, size * 3 / 2, 1}, // for restores
			{size, size, 2},
			{size - size/16, size, 2},
			{size / 2, size / 2, 3},
			{size/2 - size/32, size / 2, 3},
			{size / 4, size / 4, 4},
			{0, size / 4, 4},
			{1, 1, 5},
			{size / 2, size / 2, 6},
			{size, size, 7},
			{2 * size, 0, 8},
			{2 * size, 0, 8},
		} {
			disk = step.disk
			run(2 * roomPause)
			if got := fs.Snapshot().Room(); got != step.limit || front.ordered != step.votes {
				t.Errorf("the disk has room for %d of %d: the limit is %d after %d votes, want %d after %d", step.disk, size, got, front.ordered, step.limit, step.votes)
			}
		}
		before, looked := front.ordered, 0
		voter.room = func() (uint64, error) { // another program fills the disk and frees it, again and again
			looked++
			return size >> (1 + looked%2), nil
		}
		run(10 * roomPause)
		if got := front.ordered - before; got < 2 || got > 10 {
			t.Errorf("%d votes in %v", got, 10*roomPause)
		}
	})
}

// A replica finds its own store and those beside it, however its directory is named and wherever the store is.
func TestStoresOfOneDisk(t *testing.T) {
	dir, cluster := t.TempDir(), &config.Cluster{}
	for i := range 4 {
		id := wire.ReplicaID(i)
		cluster.Replicas = append(cluster.Replicas, config.Replica{ID: id})
		home := clusterdir.Replica(dir, id)
		elsewhere := filepath.Join(dir, "elsewhere", fmt.Sprint(i))
		if err := errors.Join(os.Mkdir(home, 0o700), os.MkdirAll(elsewhere, 0o700), os.Symlink(elsewhere, filepath.Join(home, "store")),
			os.WriteFile(filepath.Join(elsewhere, "table"), make([]byte, 1<<20), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	own := clusterdir.Replica(dir, 2)
	if taken := spaceTaken(filepath.Join(own, "store")); taken < 1<<20 {
		t.Errorf("a store of 1 MiB takes %d bytes", taken)
	}
	t.Chdir(own)
	free, err := doctor.FreeSpace(own)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{own, own + "/", "."} {
		if share, err := (replicaDisk{cluster, name}).share(); err != nil || share > free/3 {
			t.Errorf("%s: a quarter of %d bytes are %d, %v", name, free, share, err)
		}
	}
}

// An idle replica does not read its store's directory for each look at the disk.
func TestIdleStoresAreNotRead(t *testing.T) {
	dir := t.TempDir()
	store := filepath.Join(dir, "store")
	if err := os.Mkdir(store, 0o700); err != nil {
		t.Fatal(err)
	}
	room := replicaDisk{&config.Cluster{Durability: config.OS, Tunables: config.DefaultTunables()}, dir}.watched()
	first, err := room()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(store); err != nil {
		t.Fatal(err)
	}
	if again, err := room(); err != nil || again != first {
		t.Errorf("the second look reads the store: %d bytes after %d, %v", again, first, err)
	}
}

// A file system that does not tell its size, like a tmpfs without a limit, is no limit.
func TestUnknownDisksHaveRoom(t *testing.T) {
	prereq.Root(t)
	dir := t.TempDir()
	if err := unix.Mount("unlimited", dir, "tmpfs", 0, "size=0"); err != nil {
		prereq.Skip(t, "a privileged container", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, 0) })
	if err := os.Mkdir(filepath.Join(dir, "store"), 0o700); err != nil {
		t.Fatal(err)
	}
	cluster := &config.Cluster{Durability: config.OS, Tunables: config.DefaultTunables()}
	if room, err := (replicaDisk{cluster, dir}).room(); err != nil || room < 1<<50 {
		t.Errorf("there is room for %d bytes, %v", room, err)
	}
}

// The estimate leaves enough space for the log and for rewriting, on disks of all sizes.
func TestRoomOnDisks(t *testing.T) {
	const mib = 1 << 20
	tunables := config.DefaultTunables()
	last := uint64(0)
	for _, tt := range []struct{ share, least, most uint64 }{
		{0, 1, 1}, {100 * mib, 12 * mib, 25 * mib}, {1000 * mib, 100 * mib, 250 * mib}, {4000 * mib, 2000 * mib, 2500 * mib}, {100_000 * mib, 80_000 * mib, 90_000 * mib},
	} {
		got := roomFor(tt.share, logBytes(&tunables))
		if got < tt.least || got > tt.most || got < last {
			t.Errorf("with %d MiB there is room for %d MiB, want %d to %d", tt.share/mib, got/mib, tt.least/mib, tt.most/mib)
		}
		last = got
	}
}
