package e2e

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/scrape"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// Four programs scan a file, in large pieces and then in single pages. The file is a hole, which costs
// a gateway as much as data do.
func TestAGatewayWith128MiBReadsTenTimesItsCache(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	const memory, smallFiles = 128 << 20, 200
	s := &harness.Site{T: t} // the race detector would multiply the memory
	c := newCluster(s).init().start()
	c.gateway.Stop()
	status := s.Addr(harness.FreePort(t))
	s.Env = []string{"GOMEMLIMIT=134MiB"} // what a gateway derives from a cgroup of that size
	c.startGateway(config.FirstGateway, "--status", status)
	metric := func(name string) int { return int(scrape.Parse(t, c.metricsAt(status)).Value("bfsd_cache_" + name)) }
	root, user := s.MountLibrary(c.nfs)

	limit := metric("limit_bytes")
	size := uint64(10 * limit)
	large, err := user.Create(t.Context(), root, "large", nfs3.Guarded, nfs3.Sattr{Size: &size})
	kit.Must(t, err)
	var small []nfs3.FH
	for i := range smallFiles {
		file, err := user.WriteFile(t.Context(), root, fmt.Sprint("small ", i), []byte("text"), 0o644)
		kit.Must(t, err)
		small = append(small, file)
	}
	for _, file := range small {
		_, err := user.ReadFile(t.Context(), file)
		kit.Must(t, err)
	}

	scanInParts(t, user, large.Object, size)
	scanned := scrape.Parse(t, c.metricsAt(status)) // once, because pages that were read ahead still arrive
	records := int(scanned.Value("bfsd_cache_bytes") - scanned.Value("bfsd_cache_page_bytes"))
	readRandomPages(t, user, large.Object, size, limit/4/fsop.PageSize)

	pid, pages := c.gateway.Cmd.Process.Pid, metric("page_bytes")
	peak := peakMemory(t, pid) - memoryOf(t, pid, "RssFile:") // the kernel can evict the program's text
	t.Logf("the gateway took %d MiB; pages take %d of its cache's %d MiB", peak>>20, pages>>20, limit>>20)
	if peak > memory {
		t.Errorf("the gateway took %d MiB", peak>>20)
	}
	if used := metric("bytes"); used > limit || pages < limit*3/4 {
		t.Errorf("the cache takes %d of %d bytes, %d of them for pages", used, limit, pages)
	}
	if records < smallFiles*400 {
		t.Errorf("only %d bytes of records have outlasted the scan", records)
	}
}

const scanners = 4

func scanInParts(t *testing.T, user *nfsclient.Client, file nfs3.FH, size uint64) {
	t.Helper()
	var all errgroup.Group
	part := size / scanners / fsop.IOMax * fsop.IOMax
	for i := range uint64(scanners) {
		all.Go(func() (err error) {
			count := uint32(fsop.IOMax >> i)
			for at := i * part; at < (i+1)*part && err == nil; at += uint64(count) {
				err = readZeros(t, user, file, at, count)
			}
			return err
		})
	}
	kit.Must(t, all.Wait())
}

func readRandomPages(t *testing.T, user *nfsclient.Client, file nfs3.FH, size uint64, pages int) {
	t.Helper()
	var all errgroup.Group
	for i := range uint64(scanners) {
		all.Go(func() (err error) {
			rng := rand.New(rand.NewPCG(1, i))
			for left := pages / scanners; left > 0 && err == nil; left-- {
				err = readZeros(t, user, file, rng.Uint64N(size/fsop.PageSize)*fsop.PageSize, fsop.PageSize)
			}
			return err
		})
	}
	kit.Must(t, all.Wait())
}

func readZeros(t *testing.T, user *nfsclient.Client, file nfs3.FH, offset uint64, count uint32) error {
	got, err := user.Read(t.Context(), file, offset, count)
	if err != nil {
		return err
	}
	if bytes.Count(got.Data, []byte{0}) != int(count) {
		return fmt.Errorf("the %d bytes at %d are not zeros", count, offset)
	}
	return nil
}
