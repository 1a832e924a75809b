package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/replica/observe"
)

// killReplica kills a replica and waits until its process is gone.
func killReplica(t testing.TB, dir string, id uint32) {
	t.Helper()
	harness.SignalReplica(t, dir, id, syscall.SIGKILL)
	home := filepath.Join(dir, fmt.Sprintf("replica-%d", id))
	harness.Await(t, fmt.Sprintf("replica %d to end", id), func() bool { return !clusterdir.InUse(home) }, func() string { return "it holds its lock" })
}

// awaitCaughtUp waits until a replica keeps up with the working group, and returns the progress that its status
// reported, newest last.
func awaitCaughtUp(s *harness.Site, dir string, id uint32, within time.Duration) (seen []observe.Rejoin) {
	s.T.Helper()
	deadline := time.Now().Add(within)
	poll := time.Tick(50 * time.Millisecond)
	for time.Now().Before(deadline) {
		<-poll // no event comes from other processes
		report := s.Status(dir)
		r := report.Replicas[id]
		if !r.Up {
			continue
		}
		seen = append(seen, r.Rejoin)
		ahead := uint64(0)
		for _, other := range report.Replicas {
			if other.Up && other.ID != id {
				ahead = max(ahead, other.Stable)
			}
		}
		if r.Rejoin.How == observe.RejoinNone && r.Rejoin.Target > 0 && r.Committed >= ahead && !r.Fetching {
			return seen
		}
	}
	harness.Hung(s.T, "replica %d does not catch up within %v; its last words: %+v", id, within, s.Status(dir).Replicas)
	return nil
}

// A replica with an empty disk joins a working group by state transfer, shows its progress in its status, and does not
// disturb users.
func TestAnEmptyReplicaJoinsUnderLoad(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	mib := tier.Size(t, tier.Stretch(8, 24)) // of files
	s := harness.Local(t)
	dir := t.TempDir()
	_, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	harness.Fill(t, c, root, mib)
	for i := range 200 { // two calls each, until no log holds the bulk data
		if _, err := c.WriteFile(t.Context(), root, fmt.Sprint("small ", i), []byte("x"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	killReplica(t, dir, 2)
	if err := os.RemoveAll(filepath.Join(dir, "replica-2", "store")); err != nil {
		t.Fatal(err)
	}
	calls, stop := s.Load(addr, tier.Stretch(harness.Rest, 0))
	harness.Await(t, "the load to begin", func() bool { return calls.Load() > 2 }, func() string { return fmt.Sprint(calls.Load()) })
	began, before := time.Now(), calls.Load()
	s.StartReplica(dir, 2)
	seen := awaitCaughtUp(s, dir, 2, harness.Patience)
	took, meanwhile := time.Since(began), calls.Load()-before
	longest := stop()
	last := seen[len(seen)-1]
	if last.Transfers == 0 || last.TransferredBytes < uint64(mib)<<20 {
		t.Errorf("an empty replica has fetched %d bytes in %d transfers; the state has %d MiB", last.TransferredBytes, last.Transfers, mib)
	}
	s.AwaitEqualRoots(dir)
	shown := 0
	for _, r := range seen {
		if r.How == observe.RejoinTransfer && r.FetchedBytes > 0 {
			if shown++; shown%10 == 1 {
				t.Log(r)
			}
		}
	}
	t.Logf("%d MiB: caught up after %v (%.1f s a GiB), %d transfers of %d MiB, adopted %d batches; %d calls meanwhile, the longest %v",
		mib, took.Round(10*time.Millisecond), took.Seconds()*1024/float64(mib), last.Transfers, last.TransferredBytes>>20, last.Adopted, meanwhile, longest.Round(time.Millisecond))
}
