package e2e

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// copied are the copied parts of the tree: 400 files with 5 MB, or with BFSD_LONG_TESTS 2,100 files with 26 MB.
var copied = func() string {
	if os.Getenv("BFSD_LONG_TESTS") != "" {
		return "crypto go net"
	}
	return "net"
}()

func TestAKernelMountOfFourReplicasHoldsWhatWasCopiedIntoIt(t *testing.T) {
	t.Parallel()
	for _, version := range []int{3, 4} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { copyThroughMount(t, version, tier.Pick("net/http", copied)) })
	}
}

func copyThroughMount(t *testing.T, version int, trees string) {
	s := harness.NewSite(t)
	dir := t.TempDir()
	s.Start(harness.UpArgs(dir, s.Host())...)
	g := s.Guest()
	mnt := s.MountBy(version, g, harness.Port)
	src := goSource(t)

	harness.RunScript(t, g, fmt.Sprintf("cd %s; cp -a --parents %s %s/", src, trees, mnt))
	files, err := strconv.Atoi(strings.TrimSpace(harness.RunScript(t, g, fmt.Sprintf("find %s -type f | wc -l", mnt))))
	if err != nil || files < 100 {
		t.Fatalf("copied %d files (%v), want over a hundred", files, err)
	}
	if err := g.Unmount(t.Context(), mnt); err != nil {
		t.Fatal(err)
	}
	mnt = s.MountBy(version, g, harness.Port) // without cached data
	harness.RunScript(t, g, fmt.Sprintf("cd %s; for d in %s; do diff -r --no-dereference $d %s/$d; done", src, trees, mnt))

	report := s.AwaitEqualRoots(dir)
	if len(report.Replicas) != 4 || report.Replicas[0].Stable == 0 {
		t.Errorf("after %d files: want four replicas with a stable checkpoint, got %+v", files, report)
	}
	pids := map[int]bool{}
	for _, r := range report.Replicas {
		pids[r.PID] = true
	}
	if len(pids) != 4 {
		t.Errorf("the replicas run in %d processes, want 4: %+v", len(pids), report)
	}

	// A replica's own front end serves the same files with the same handles.
	own := harness.ReplicaNFSPort(t, dir, 2)
	mnt = s.MountBy(version, g, own)
	harness.RunScript(t, g, fmt.Sprintf("cd %s; diff -r --no-dereference net/http %s/net/http; echo through replica 2 > %s/own", src, mnt, mnt))
	s.AwaitEqualRoots(dir)
}

func TestABackupKilledDuringACopyIsNotNoticed(t *testing.T) {
	if os.Getenv("BFSD_LONG_TESTS") == "" {
		t.Skip("long: set BFSD_LONG_TESTS=1; TestKillingReplicasLosesNothingThatWasAcknowledged kills backups too")
	}
	s := harness.NewSite(t)
	dir := t.TempDir()
	s.Start(harness.UpArgs(dir, s.Host(), "--durability", "memory")...)
	g := s.Guest()
	mnt := s.Mount(g, harness.Port)
	src := goSource(t)

	before := s.Status(dir)
	victim := (before.Primary + 1) % 4
	done := make(chan error, 1)
	go func() {
		var out bytes.Buffer
		exit, err := g.Script(t.Context(), fmt.Sprintf("set -eu; cd %s; cp -a %s %s/", src, copied, mnt), &out, &out)
		if err == nil && exit != 0 {
			err = fmt.Errorf("cp ended with %d: %s", exit, &out)
		}
		done <- err
	}()
	harness.Await(t, "the copy to be under way", func() bool {
		return s.Status(dir).Replicas[before.Primary].Executed > before.Replicas[before.Primary].Executed+200
	}, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })
	killed := harness.ReadPid(t, dir, victim)
	if err := syscall.Kill(killed, syscall.SIGKILL); err != nil {
		t.Fatalf("killing replica %d: %v", victim, err)
	}
	select {
	case err := <-done:
		t.Fatalf("the copy had ended (%v) before the backup was killed; the test shows nothing", err)
	default:
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if err := g.Unmount(t.Context(), mnt); err != nil {
		t.Fatal(err)
	}
	mnt = s.Mount(g, harness.Port)
	harness.RunScript(t, g, fmt.Sprintf("cd %s; for d in %s; do diff -r --no-dereference $d %s/$d; done", src, copied, mnt))
	report := s.AwaitEqualRoots(dir, victim)
	if report.Replicas[victim].Up {
		t.Errorf("replica %d was killed and yet answers: %+v", victim, report)
	}
}

func TestPlainServesAKernelMount(t *testing.T) {
	tier.Long(t)
	s := harness.NewSite(t)
	g := s.Guest()
	for i, kind := range []string{"bfsd", "go-nfs"} {
		t.Run(kind, func(t *testing.T) {
			port := harness.Port + i
			s.Start("plain", "--nfs", net.JoinHostPort(s.Host(), strconv.Itoa(port)), "--frontend", kind)
			mnt := s.Mount(g, port)
			src := goSource(t)
			harness.RunScript(t, g, fmt.Sprintf("cd %s; cp -r net/http %s/; diff -r net/http %s/http", src, mnt, mnt))
			if err := g.Unmount(t.Context(), mnt); err != nil {
				t.Fatal(err)
			}
		})
	}
}
