package e2e

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// A listing that takes many READDIRs shows every unchanged name exactly once while others are added and removed (RFC
// 1813 §3.3.16: cookies stay valid during changes).
func TestAHugeDirectoryIsListedWholeWhileItChanges(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	for _, version := range []int{3, 4} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { listWhileItChanges(t, version) })
	}
}

func listWhileItChanges(t *testing.T, version int) {
	s := harness.NewSite(t)
	addr := s.Addr(harness.Port)
	s.Start("plain", "--nfs", addr)
	g := s.Guest()
	mnt := s.MountBy(version, g, harness.Port)
	root, c := s.MountLibrary(addr)
	made, err := c.Mkdir(t.Context(), root, "huge", nfs3.Sattr{})
	kit.Must(t, err)
	huge := made.Object
	n := tier.Stretch(10_000, 50_000)
	inParallel(t, n, func(i int) error {
		_, err := c.Create(t.Context(), huge, fmt.Sprintf("stays%d", i), nfs3.Guarded, nfs3.Sattr{})
		return err
	})

	// Add and remove names until the listing has ended.
	ctx, stop := context.WithCancel(t.Context())
	var churn sync.WaitGroup
	churned := 0
	churn.Go(func() {
		for ; ctx.Err() == nil; churned++ {
			name := fmt.Sprintf("goes%d", churned)
			if _, err := c.Create(t.Context(), huge, name, nfs3.Guarded, nfs3.Sattr{}); err != nil {
				t.Errorf("adding %s: %v", name, err)
				return
			}
			if churned%2 == 0 {
				continue // half of them stay
			}
			if _, err := c.Remove(t.Context(), huge, name); err != nil {
				t.Errorf("removing %s: %v", name, err)
				return
			}
		}
	})
	var out, errs bytes.Buffer
	exit, err := g.Script(t.Context(), "exec ls -f -1 "+mnt+"/huge", &out, &errs)
	stop()
	churn.Wait()
	if err != nil || exit != 0 {
		t.Fatalf("listing: %v, exit code %d: %s", err, exit, &errs)
	}
	seen := make([]int, n)
	others := map[string]int{}
	lines := bufio.NewScanner(&out)
	for lines.Scan() {
		if number, ok := strings.CutPrefix(lines.Text(), "stays"); ok {
			i, err := strconv.Atoi(number)
			if err != nil || i >= n {
				t.Fatalf("a name nobody made: %q", lines.Text())
			}
			seen[i]++
			continue
		}
		others[lines.Text()]++
	}
	for i, times := range seen {
		if times != 1 {
			t.Errorf("stays%d is listed %d times", i, times)
		}
	}
	for name, times := range others {
		if times != 1 {
			t.Errorf("%s is listed %d times", name, times)
		}
	}
	if others["."] != 1 || others[".."] != 1 || churned < 10 {
		t.Errorf("the listing has %d . and %d .., and %d names came meanwhile", others["."], others[".."], churned)
	}
	t.Logf("%d names listed while %d came and %d of them went", n, churned, churned/2)
}

// inParallel calls do for 0 to n−1, 32 at a time.
func inParallel(t *testing.T, n int, do func(i int) error) {
	t.Helper()
	next := make(chan int)
	var wg sync.WaitGroup
	for range 32 {
		wg.Go(func() {
			for i := range next {
				if t.Failed() {
					continue
				}
				if err := do(i); err != nil {
					t.Errorf("number %d: %v", i, err)
				}
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
}
