package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func TestAKernelMountOfFourReplicasHoldsWhatWasCopiedIntoIt(t *testing.T) {
	tier.Slow(t)
	takeTurn(t)
	for _, version := range []int{3, 4} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			copyThroughMount(t, version, tier.Stretch("net/http", "net"))
		})
	}
}

func copyThroughMount(t *testing.T, version int, trees string) {
	s := harness.NewSite(t)
	dir := t.TempDir()
	harness.StartUp(s, dir)
	g := s.Guest()
	mnt := s.MountBy(version, g, harness.Port)
	src := goSource(t)

	harness.RunScript(t, g, fmt.Sprintf("cd %s; cp -a --parents %s %s/", src, trees, mnt))
	files, err := strconv.Atoi(strings.TrimSpace(harness.RunScript(t, g, fmt.Sprintf("find %s -type f | wc -l", mnt))))
	if err != nil || files < 100 {
		t.Fatalf("copied %d files (%v), want over a hundred", files, err)
	}
	kit.Must(t, g.Unmount(t.Context(), mnt))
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
	s.Admit(dir, "replica-2")
	own := harness.ReplicaNFSPort(t, dir, 2)
	mnt = s.MountBy(version, g, own)
	harness.RunScript(t, g, fmt.Sprintf("cd %s; diff -r --no-dereference net/http %s/net/http; echo through replica 2 > %s/own", src, mnt, mnt))
	s.AwaitEqualRoots(dir)
}

func TestABackupKilledDuringACopyIsNotNoticed(t *testing.T) {
	tier.Hours(t)
	takeTurn(t)
	s, dir := harness.NewSite(t), t.TempDir()
	harness.StartUp(s, dir)
	g := s.Guest()
	work := startCopies(s, g, s.Mount(g, harness.Port), tier.Stretch("errors", "net/http"), "copy", busy)
	victim := (s.Status(dir).Primary + 1) % 4
	harness.SignalReplica(t, dir, victim, syscall.SIGKILL)
	work.awaitRounds(1)
	work.stop()
	work.compare()
	report := s.AwaitEqualRoots(dir, victim)
	if report.Replicas[victim].Up {
		t.Errorf("replica %d was killed and yet answers: %+v", victim, report)
	}
}

func TestPlainServesAKernelMount(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	s := harness.NewSite(t)
	g := s.Guest()
	for i, kind := range []string{"bfsd", "go-nfs"} {
		t.Run(kind, func(t *testing.T) {
			port := harness.Port + i
			s.Start("plain", "--nfs", s.Addr(port), "--frontend", kind)
			mnt := s.MountBy(map[string]int{"bfsd": 4, "go-nfs": 3}[kind], g, port)
			src := goSource(t)
			harness.RunScript(t, g, fmt.Sprintf("cd %s; cp -r net/http %s/; diff -r net/http %s/http", src, mnt, mnt))
			if err := g.Unmount(t.Context(), mnt); err != nil {
				t.Fatal(err)
			}
		})
	}
}
