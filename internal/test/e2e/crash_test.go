package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// crashRun is a cluster of separate processes whose replicas are killed repeatedly while a kernel client writes.
type crashRun struct {
	*cluster
	rng     *rand.Rand
	journal *crashJournal

	library *nfsclient.Client
	root    nfs3.FH

	kills, massacres int
	longest          time.Duration // of a cycle
}

func newCrashRun(t *testing.T, seed uint64) *crashRun {
	t.Helper()
	r := &crashRun{cluster: newCluster(harness.NewSite(t)).init().start(), rng: rand.New(rand.NewPCG(seed, 0)), journal: newCrashJournal()}
	r.root, r.library = r.MountLibrary(r.nfs)
	return r
}

// pause waits for a random time, so that kills come at random moments.
func (r *crashRun) pause(most time.Duration) {
	t := time.NewTimer(time.Duration(r.rng.Int64N(int64(most))))
	defer t.Stop()
	<-t.C
}

// strike kills a random set of replicas at once, half of the time all of them, and restarts them.
func (r *crashRun) strike() string {
	r.T.Helper()
	victims := r.rng.Perm(4)[:1+r.rng.IntN(4)]
	if r.rng.IntN(3) == 0 {
		victims = []int{0, 1, 2, 3}
	}
	for _, i := range victims {
		_ = r.running[i].Cmd.Process.Kill() // it may have ended by itself; kill, below, finds out
	}
	for _, i := range victims {
		harness.Receive(r.T, "a killed replica to end", r.running[i].Ended)
		if state := r.running[i].Cmd.ProcessState; state.Exited() {
			r.T.Errorf("replica %d ended by itself: %v\n%s", i, state, r.running[i].Output)
		}
		r.running[i].Err = nil
	}
	r.kills += len(victims)
	if len(victims) == 4 {
		r.massacres++
	}
	r.pause(300 * time.Millisecond)
	for _, i := range victims {
		r.startReplica(i)
	}
	return fmt.Sprint(victims)
}

// Replicas are killed with kill -9, often all of them, while files are written through a kernel mount. Afterwards the
// file system holds exactly the changes that it had acknowledged, byte for byte, according to a journal outside of it.
// BFSD_SIZE sets the number of cycles. Every third one writes by NFS version 3.
func TestKillingReplicasLosesNothingThatWasAcknowledged(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	cycles, r := tier.Size(t, tier.Stretch(3, 15)), newCrashRun(t, tier.Seed(t, 1))
	g := r.Guest()
	mnt := r.Mount(g, harness.Port)
	mounts := []string{mnt, r.MountBy(3, g, harness.Port), mnt}
	began := time.Now()
	for cycle := range cycles {
		r.bfsd("snapshot create", fmt.Sprint("cycle-", cycle)) // so the kills meet pages that move
		if cycle >= 2 {
			r.bfsd("snapshot delete", fmt.Sprint("cycle-", cycle-2))
		}
		started := time.Now()
		in, out := io.Pipe()
		done := make(chan error, 1)
		go func() {
			err := g.Call(t.Context(), crashWriter, writing{Mount: mounts[cycle%3], Cycle: cycle, Workers: 4, Lasts: 1200 * time.Millisecond, Ops: 6}, nil, out)
			out.Close()
			done <- err
		}()
		taken := make(chan struct{})
		go func() { r.journal.read(in); close(taken) }()
		var struck []string
		for range 1 + r.rng.IntN(2) {
			r.pause(900 * time.Millisecond)
			struck = append(struck, r.strike())
		}
		select {
		case err := <-done:
			<-taken
			harness.InTime(t, err)
			if err != nil {
				t.Fatalf("cycle %d, killed %v: %v", cycle, struck, err)
			}
		case <-time.After(harness.Patience):
			harness.Hung(t, "cycle %d, killed %v: the writers stand still; %+v%s", cycle, struck, r.Status(r.dir), g.Threads())
		}
		r.longest = max(r.longest, time.Since(started))
		r.verify(cycle)
		if cycle > 0 {
			r.verify(r.rng.IntN(cycle))
		}
		r.mustBeSound(cycle)
		if t.Failed() {
			t.Fatalf("cycle %d, killed %v", cycle, struck)
		}
	}
	for cycle := range cycles {
		r.verify(cycle)
	}
	report := r.AwaitEqualRoots(r.dir)
	t.Logf("%d cycles in %v: %d changes acknowledged, %d files; replicas killed %d times, all at once %d times; view %d; the longest cycle took %v",
		cycles, time.Since(began).Round(time.Second), r.journal.lines, len(r.journal.files), r.kills, r.massacres, report.View, r.longest.Round(time.Millisecond))
}

// verify compares a cycle's files with the journal, through a client without a cache.
func (r *crashRun) verify(cycle int) {
	r.T.Helper()
	if r.journal.err != nil {
		r.T.Fatal(r.journal.err)
	}
	dir := fmt.Sprintf("cycle%d", cycle)
	ctx, cancel := context.WithTimeout(r.T.Context(), harness.Patience)
	defer cancel()
	found, err := r.library.Lookup(ctx, r.root, dir)
	harness.InTime(r.T, err)
	if err != nil {
		r.T.Fatalf("%s was acknowledged: %v", dir, err)
	}
	entries, err := r.library.ReadDirAll(ctx, found.Object)
	harness.InTime(r.T, err)
	if err != nil {
		r.T.Fatalf("listing %s: %v", dir, err)
	}
	want := r.journal.in(dir)
	for _, e := range entries {
		if _, ok := want[e.Name]; !ok && e.Name != "." && e.Name != ".." {
			r.T.Errorf("%s/%s is there, which was removed, or never made", dir, e.Name)
		}
	}
	for name, f := range want {
		file, err := r.library.Lookup(ctx, found.Object, name)
		harness.InTime(r.T, err)
		if err != nil {
			r.T.Errorf("%s/%s was acknowledged: %v", dir, name, err)
			continue
		}
		got, err := r.library.ReadFile(ctx, file.Object)
		harness.InTime(r.T, err)
		if err != nil {
			r.T.Errorf("%s/%s: %v", dir, name, err)
		} else if !bytes.Equal(got, f.content()) {
			r.T.Errorf("%s/%s holds %d bytes, %d were acknowledged, or others", dir, name, len(got), len(f.content()))
		}
	}
}

// mustBeSound checks that kill -9 has damaged no store and made no replica forget its votes.
func (r *crashRun) mustBeSound(cycle int) {
	r.T.Helper()
	for _, s := range r.Status(r.dir).Replicas {
		if s.Up && (len(s.Damage) > 0 || s.InDoubt) {
			r.T.Errorf("after cycle %d replica %d is in doubt %t: %q", cycle, s.ID, s.InDoubt, s.Damage)
		}
	}
}
