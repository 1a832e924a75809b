package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// BenchmarkRecovery uses a cluster of four replica processes with BFSD_SIZE (64) MiB of files, while a client
// writes small files in sequence. It measures how long a killed replica takes to return with its own state; how quickly
// an empty one fetches all of it, the processor time at both ends, and the effect on users; and the bytes written to a
// store for each byte of log and checkpoint, since the cluster began. Each is done b.N times; make bench-recovery uses
// 1 GiB.
func BenchmarkRecovery(b *testing.B) {
	mib := tier.Size(b, 64)
	s := harness.Local(b)
	dir := b.TempDir()
	_, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(b, addr)
	harness.Fill(b, c, root, mib)
	write := func(count int) {
		for i := range count {
			if _, err := c.WriteFile(b.Context(), root, fmt.Sprint("small ", i), []byte("x"), 0o644); err != nil {
				b.Fatal(err)
			}
		}
	}
	write(200) // until no log holds the bulk data
	const victim = 2
	store := filepath.Join(dir, fmt.Sprint("replica-", victim), "store")

	b.Run("restart", func(b *testing.B) {
		var load time.Duration
		for b.Loop() {
			b.StopTimer()
			killReplica(b, dir, victim)
			b.StartTimer()
			s.StartReplica(dir, victim)
			r := awaitServing(s, dir, victim)
			load += time.Duration(r.Rejoin.LoadMs) * time.Millisecond
			write(20)
			awaitCaughtUp(s, dir, victim, 5*time.Minute)
		}
		b.ReportMetric(load.Seconds()/float64(b.N), "s-to-serve")
	})
	b.Run("transfer", func(b *testing.B) {
		calls, stop := s.Load(addr, 0)
		defer stop()
		var with, without, longest, took, receiver, senders float64
		for b.Loop() {
			b.StopTimer()
			killReplica(b, dir, victim)
			if err := os.RemoveAll(store); err != nil {
				b.Fatal(err)
			}
			// Users' baseline: a replica is down, and nobody fetches state.
			const pause = 3 * time.Second
			before, used := calls.Load(), processorTimeOfOthers(s, dir, victim)
			select {
			case <-time.After(pause):
			case <-b.Context().Done():
			}
			quiet := calls.Load() - before
			without += float64(quiet) / pause.Seconds()
			perCall := (processorTimeOfOthers(s, dir, victim) - used) / float64(max(1, quiet))
			before, used = calls.Load(), processorTimeOfOthers(s, dir, victim)
			b.StartTimer()
			began := time.Now()
			s.StartReplica(dir, victim)
			seen := awaitCaughtUp(s, dir, victim, 15*time.Minute)
			seconds := time.Since(began).Seconds()
			took += seconds
			with += float64(calls.Load()-before) / seconds
			receiver += processorTime(b, s.Status(dir).Replicas[victim].PID)
			senders += processorTimeOfOthers(s, dir, victim) - used - perCall*float64(calls.Load()-before)
			if last := seen[len(seen)-1]; last.Transfers == 0 {
				b.Errorf("an empty replica has fetched nothing: %+v", last)
			}
		}
		longest = max(longest, stop().Seconds())
		b.ReportMetric(float64(mib*b.N)/took, "MiB/s")
		b.ReportMetric(without/float64(b.N), "calls/s-before")
		b.ReportMetric(with/float64(b.N), "calls/s-during")
		b.ReportMetric(100*(1-with/without), "%-slower")
		b.ReportMetric(longest*1000, "ms-longest-call")
		gib := float64(mib*b.N) / 1024
		b.ReportMetric(receiver/gib, "receiver-cpu-s/GiB")
		b.ReportMetric(senders/gib, "senders-cpu-s/GiB")
		if d := s.Status(dir).Replicas[0].Disk; d != nil && d.GivenBytes > 0 {
			b.ReportMetric(float64(d.WrittenBytes)/float64(d.GivenBytes), "written/given")
			b.ReportMetric(d.SyncMs, "ms-sync")
		}
	})
}

// processorTimeOfOthers returns the processor time of all replicas but one, in seconds.
func processorTimeOfOthers(s *harness.Site, dir string, but uint32) (seconds float64) {
	s.T.Helper()
	for _, r := range s.Status(dir).Replicas {
		if r.Up && r.ID != but {
			seconds += processorTime(s.T, r.PID)
		}
	}
	return seconds
}

// processorTime returns a process's processor time in seconds (proc_pid_stat(5): utime and stime, in ticks of 10 ms).
func processorTime(t testing.TB, pid int) float64 {
	t.Helper()
	text := kit.Read(t, fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(text, ") ") // after the command's name
	fields := strings.Fields(rest)
	ticks := 0
	for _, field := range fields[11:13] {
		n, err := strconv.Atoi(field)
		kit.Must(t, err)
		ticks += n
	}
	return float64(ticks) / 100
}

// awaitServing waits until a replica has started.
func awaitServing(s *harness.Site, dir string, id uint32) harness.Replica {
	s.T.Helper()
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	deadline := time.Now().Add(5 * time.Minute)
	for time.Now().Before(deadline) {
		<-poll.C // no event comes from another process
		if r := s.Status(dir).Replicas[id]; r.Up {
			return r
		}
	}
	s.T.Fatalf("replica %d does not start", id)
	return harness.Replica{}
}
