package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/scrape"
	"bfsd/internal/test/tier"
)

// The cluster has passed some checkpoints before: a new process has yet to make its database's
// memtables, and to fill its heap up to the first collections. Memory rises and falls with these, so
// both peaks need many samples.
func TestALargeWritePassesThrough(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	const first, step, mib = 800, 50, 1 << 20
	second := tier.Size(t, tier.Stretch(512, 1024))
	c := &cluster{Site: harness.NewSite(t), dir: filepath.Join(t.TempDir(), "cluster")}
	port := c.NFSPort()
	pages := map[string]string{"the gateway": c.Addr(port + 49)}
	c.Start("up", "--dir", c.dir, "--nfs", c.Addr(port), "--status", pages["the gateway"], "--max-bytes", fmt.Sprint(2*(first+second)*mib))
	for _, r := range c.file().Replicas {
		pages[fmt.Sprint("replica ", r.ID)] = r.Status
	}
	root, client := c.MountLibrary(c.Addr(port))
	data := make([]byte, mib)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)

	type use struct{ allocated, resident float64 }
	// write returns what each process has allocated so far, and the most memory that it had meanwhile.
	write := func(blocks int) map[string]use {
		uses := map[string]use{}
		file, err := client.WriteFile(t.Context(), root, fmt.Sprint(blocks), nil, 0o644)
		harness.Must(t, err)
		for from := 0; from < blocks; from += step {
			ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
			var writes errgroup.Group
			writes.SetLimit(8)
			for i := from; i < min(blocks, from+step); i++ {
				writes.Go(func() error { return client.WriteAt(ctx, file, uint64(i)*mib, data) })
			}
			harness.Must(t, writes.Wait())
			cancel()
			for name, page := range pages {
				metrics := scrape.Parse(t, c.metricsAt(page))
				resident := max(uses[name].resident, metrics.Value("process_resident_memory_bytes"))
				uses[name] = use{metrics.Value("go_memstats_alloc_bytes_total"), resident}
			}
		}
		return uses
	}
	before, after := write(first), write(second)
	var wasteful []string
	for name := range pages {
		each, growth := (after[name].allocated-before[name].allocated)/float64(second*mib), after[name].resident/before[name].resident
		t.Logf("%s allocates %.3f bytes for each, and takes %.0f MiB after %.0f", name, each, after[name].resident/mib, before[name].resident/mib)
		// A copy of each byte would cost 1. A replica needs 0.13, and two copies of each request that a lagging one fetches from it.
		limit := 0.3
		if name == "the gateway" {
			limit = 0.2
		}
		if each > limit || growth > 1.25 {
			wasteful = append(wasteful, name)
		}
	}
	// On a busy machine the quorum may leave one replica behind, which then fetches requests or a state.
	if len(wasteful) > 1 || slices.Contains(wasteful, "the gateway") {
		t.Errorf("%v allocate over 0.3 bytes for each (the gateway: 0.2), or grow by over a quarter", wasteful)
	}
}
