package main

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// checkBrief checks the output of make andrew.
func checkBrief(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for line := range strings.SplitSeq(text, "\n") {
		if utf8.RuneCountInString(line) > 80 {
			t.Errorf("wider than 80 columns: %s", line)
		}
	}
	for _, want := range append(wanted, "MakeDir", "Copy", "ScanDir", "ReadAll", "Make ", "×") {
		if !strings.Contains(strings.ReplaceAll(text, "\n", " "), want) {
			t.Errorf("no %q in:\n%s", want, text)
		}
	}
}

func TestTheDefaultsAreComparedWithAKnfsdThatSyncsEachChange(t *testing.T) {
	tier.Long(t)
	o := once(t, workload.Andrew, 1)
	prereq.Kernel(t, missingKnfsd(o))
	o.Auto, o.Durability = true, durabilityMemory
	var table strings.Builder
	s := summaryOf(t, o, &table)
	if bfs, knfsd := s.Targets[0].SyncsPerChange, s.Targets[1].SyncsPerChange; bfs < 3 || knfsd < 1 || s.Baseline != "knfsd-ext4@4.2" {
		t.Errorf("syncs per change: %.2f by bfs, %.2f by %s", bfs, knfsd, s.Baseline)
	}
	checkBrief(t, table.String(), "NFS 4.2, durability disk", "Linux knfsd", "syncs per change")
}

func TestWithoutAMountTheComparisonIsInMemoryAndSaysSo(t *testing.T) {
	tier.Long(t)
	o := options{
		Auto: true, Workload: workload.Postmark, Quick: true, Durability: durabilityDisk, Replicas: 4,
		Out: t.TempDir(), Bfsd: testbin.Bfsd(t), MemoryMiB: 256, Timeout: 5 * time.Minute,
	}
	t.Setenv("PATH", t.TempDir())
	s := summaryOf(t, o, io.Discard)
	if s.Baseline != targetPlain || s.Client != clientLibrary || s.Durability != durabilityMemory || !strings.Contains(s.Notes[0], "both in memory") {
		t.Errorf("got %+v", s)
	}
}

func TestAKnfsdThatDropsItsFlushesIsRefused(t *testing.T) {
	tier.Long(t)
	o := once(t, workload.Andrew, 1, "knfsd-ext4@4.2")
	prereq.Kernel(t, missingKnfsd(o))
	defer func(script string) { knfsdScript = script }(knfsdScript)
	knfsdScript = strings.Replace(knfsdScript, "loop,noatime", "loop,nobarrier", 1)
	if err := runBenchmark(t.Context(), o, io.Discard, os.Stderr); err == nil || !strings.Contains(err.Error(), "would mislead") {
		t.Errorf("got %v", err)
	}
}

func TestTwoKernelsWaitForEachServersModelledDiskBehindItsLink(t *testing.T) {
	tier.Long(t)
	o := once(t, workload.Andrew, 1, "bfs@4.2", "knfsd-ext4@4.2")
	o.Flush, o.Network, o.Phases = 30*time.Millisecond, "1gbit", []string{"MakeDir"}
	o.Latency, o.Machines = 250*time.Microsecond, []int{2}
	prereq.Kernel(t, missingKnfsd(o))
	const directories = 10 // at least
	for _, got := range summaryOf(t, o, io.Discard).Targets {
		if least := (directories * o.Flush).Seconds(); got.Total.Median < least {
			t.Errorf("%s took %.3f s, want %.3f at least", got.Target, got.Total.Median, least)
		}
	}
}

func TestAnyTargetCanBeTheBaseline(t *testing.T) {
	var runs []observation
	for _, target := range []string{"bfs", "plain", "knfsd", "go-nfs"} {
		runs = append(runs, observation{Target: target, Fault: faultNone, Verified: target != "go-nfs"})
	}
	for _, c := range []struct{ targets, chosen, want string }{
		{"bfs,plain,knfsd", "", "plain"},
		{"bfs,knfsd", "", "knfsd"},
		{"bfs,knfsd,go-nfs", "", "knfsd"},
		{"bfs,plain", "bfs", "bfs"},
		{"bfs,plain,go-nfs", "go-nfs", ""},
		{"bfs", "", ""},
	} {
		if got := baseline(runs, c.chosen, strings.Split(c.targets, ",")); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// This machine's kernel may have no NFS server, so the benchmark itself runs in one that has.
func TestTheMachinesOwnKnfsdIsUsedAndLeavesNothing(t *testing.T) {
	tier.Long(t)
	o := options{
		Workload: workload.Andrew, Targets: []string{"knfsd-ext4@4.2"}, Client: clientKernel, Quick: true, Replicas: 4,
		Phases: []string{"MakeDir"}, Out: t.TempDir(), MemoryMiB: 256, Timeout: 5 * time.Minute,
	}
	prereq.Kernel(t, missingKnfsd(o))
	if o.knfsdKind() == kernelclient.Native {
		// A busy machine starts nfsdcld slowly.
		defer func(script string) { knfsdScript = script }(knfsdScript)
		knfsdScript = strings.Replace(knfsdScript, "setsid nfsdcld", `setsid sh -c 'sleep 3; exec "$0" "$@"' nfsdcld`, 1)
		s := summaryOf(t, o, io.Discard)
		if notes := strings.Join(s.Notes, " "); s.Targets[0].SyncsPerChange < 1 || strings.Contains(notes, "user-mode") {
			t.Errorf("%.2f syncs per change; %s", s.Targets[0].SyncsPerChange, notes)
		}
		return
	}
	guest, err := kerneltest.Network(t).StartGuest(t.Context(), kernelclient.GuestOptions{
		Kind: kernelclient.UML, Modules: []string{"nfsv4", "nfsd", "loop", "bridge"},
	})
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	const script = `BFSD_TIER=long "$SELF" -test.v -test.run "$NAME"
		timeout 60 sh -c 'while grep -sx nfsd /proc/[0-9]*/comm || losetup -a | grep .; do sleep 1; done'`
	if out, err := shell(t.Context(), guest, script, "SELF="+self, "NAME="+t.Name()); err != nil || !strings.Contains(out, "--- PASS") {
		t.Errorf("%v\n%s", err, out)
	}
}
