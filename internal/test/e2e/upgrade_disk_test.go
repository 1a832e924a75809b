package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/fsstate"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
)

// mibTaken returns the disk space of a directory whose files come and go.
func mibTaken(dir string) int64 {
	var sectors int64
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		var s unix.Stat_t
		if unix.Lstat(path, &s) == nil {
			sectors += s.Blocks
		}
		return nil
	})
	return sectors >> 11
}

// peakDuring returns the most MiB that a replica's directory takes while do runs.
func (u *upgradeSite) peakDuring(do func()) int64 {
	ctx, cancel := context.WithCancel(u.T.Context())
	peak := make(chan int64, 1)
	go func() {
		var most int64
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			for i := range 4 {
				most = max(most, mibTaken(filepath.Join(u.dir, fmt.Sprint("replica-", i))))
			}
		}
		peak <- most
	}()
	do()
	cancel()
	return <-peak
}

// Earlier releases keep contents in Pebble. Neither the upgrade nor their way from there into blocks needs a second copy of them.
func TestAnUpgradeNeedsNoSecondCopy(t *testing.T) {
	if os.Getenv("BFSD_LONG_TESTS") == "" {
		t.Skip("writes gigabytes: make crash runs it")
	}
	const mib = 768
	for commit := range releases {
		t.Run(commit, func(t *testing.T) {
			u := &upgradeSite{Site: harness.NewSite(t), dir: filepath.Join(t.TempDir(), "cluster")}
			old, next := testbin.Commit(t, commit), testbin.Bfsd(t)
			hosts := strings.Join(slices.Repeat([]string{u.Host()}, 4), ",")
			if out, err := u.Network.Command(t.Context(), old, "init", "--dir", u.dir, "--max-bytes", strconv.Itoa(1<<30), "--hosts", hosts).CombinedOutput(); err != nil {
				t.Fatalf("bfsd init: %v: %s", err, out)
			}
			for i := range 4 {
				u.running = append(u.running, u.replica(old, i))
			}
			u.wait()
			u.startGateway(old)
			c := u.Library(fmt.Sprint(u.Host(), ":", harness.Port))
			root, err := c.Mount(t.Context(), "/")
			if err != nil {
				t.Fatal(err)
			}
			before := u.peakDuring(func() { harness.Fill(t, c, root, mib) })

			guest := u.Guest()
			mnt := u.Mount(guest, harness.Port)
			load := startCopies(u.Site, guest, mnt, "go/ast", "copy")
			upgrade := u.peakDuring(func() {
				for i := range 4 {
					u.running[i].Stop()
					u.running[i] = u.replica(next, i)
					u.wait(strconv.Itoa(i))
				}
				const newest = uint32(fsstate.RulesNewest)
				harness.Await(t, "the new feature level", func() bool { return u.inForce() == [4]uint32{newest, newest, newest, newest} }, func() string { return fmt.Sprint(u.inForce()) })
			})
			load.compare(mnt, load.stop())
			u.bfsd("snapshot schedule --off") // a snapshot is a second copy
			u.bfsd("snapshot delete --all --yes")
			rewrite := u.peakDuring(func() { harness.Fill(t, c, root, mib) })
			u.AwaitEqualRoots(u.dir)
			t.Logf("%d MiB of files take up to %d MiB before the upgrade, %d during it, and %d while they are written again", mib, before, upgrade, rewrite)
			if max(upgrade, rewrite) > before+mib/2 {
				t.Error("the store grows by more than half of its files")
			}
		})
	}
}
