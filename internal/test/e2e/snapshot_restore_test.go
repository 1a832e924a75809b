package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

var undoName = regexp.MustCompile(`before-restore-[0-9-]+`)

// A client overwrites and renames thousands of files, and fills the file system. The restore brings everything back, although the primary and the
// command are killed, and while somebody reads elsewhere.
func TestTheMorningAfterRansomware(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	const dirs = 100
	files := tier.Stretch(2000, 6000)
	u := newCluster(harness.Local(t)).init("--max-bytes", fmt.Sprint(230*files/20_000, "MiB")).start()
	u.bfsd("snapshot schedule --off")
	root, c := harness.MountLibrary(t, u.nfs)
	ctx := t.Context()
	home, err := c.Mkdir(ctx, root, "home", nfs3.Sattr{})
	if err != nil {
		t.Fatal(err)
	}
	var dir [dirs]nfs3.FH
	file := make([]nfs3.FH, files)
	size := func(i int) int { return 1 + i%5*1200 + 300_000*(i%1000/999) }
	inParallel(t, dirs, func(i int) error {
		made, err := c.Mkdir(ctx, home.Object, fmt.Sprint(i), nfs3.Sattr{Mode: new(uint32(0o777))})
		if err == nil {
			dir[i] = made.Object
		}
		return err
	})
	inParallel(t, files, func(i int) (err error) {
		file[i], err = c.As(uint32(1000+i%7), uint32(100+i%3)).WriteFile(ctx, dir[i%dirs], fmt.Sprint(i), bytes.Repeat([]byte{byte(i)}, size(i)), 0o600+uint32(i%64))
		if err == nil && i%50 == 0 {
			_, err = c.Link(ctx, file[i], dir[(i+1)%dirs], fmt.Sprint("link-", i))
		}
		return err
	})
	everything := func() []string {
		var lines [dirs][]string
		inParallel(t, dirs, func(i int) error {
			found, err := c.Lookup(ctx, home.Object, fmt.Sprint(i))
			if err == nil {
				lines[i] = list(t, c, found.Object, found.Attr, fmt.Sprint(i))
			}
			return err
		})
		for i := 0; i < files; i += 50 { // the same file under both names
			a, errA := c.Walk(ctx, home.Object, fmt.Sprintf("%d/%d", i%dirs, i))
			b, errB := c.Walk(ctx, home.Object, fmt.Sprintf("%d/link-%d", (i+1)%dirs, i))
			if errA != nil || errB != nil || !bytes.Equal(a.Object, b.Object) {
				t.Fatalf("file %d is not linked: %v", i, errors.Join(errA, errB))
			}
		}
		return slices.Sorted(slices.Values(slices.Concat(lines[:]...)))
	}
	before := everything()
	other, err := c.WriteFile(ctx, root, "other", []byte("x"), 0o644)
	if err != nil {
		t.Fatal(err)
	}
	u.bfsd("snapshot create evening")

	inParallel(t, files, func(i int) error {
		attr := nfs3.Sattr{Mode: new(uint32(0o400)), UID: new(uint32(666))}
		if i%2 == 0 {
			attr.Size = new(uint64(0))
		}
		_, errSet := c.SetAttr(ctx, file[i], attr, nil)
		_, errRename := c.Rename(ctx, dir[i%dirs], fmt.Sprint(i), dir[i%dirs], fmt.Sprint(i, ".locked"))
		return errors.Join(errSet, errRename, c.WriteAt(ctx, file[i], 0, bytes.Repeat([]byte{^byte(i)}, size(i)+16)))
	})
	if err := c.WriteAt(ctx, other, 0, []byte("y")); err != nil { // outside the restored tree
		t.Fatal(err)
	}
	for i, data := 0, make([]byte, 1<<20); len(data) > 0; i++ {
		if _, err := c.WriteFile(ctx, dir[0], fmt.Sprint("ransom-", i), data, 0o644); err != nil {
			data = data[:len(data)/16]
		}
	}
	says(t, u.bfsd("status"), "the file system is full")
	began := time.Now()
	diff := u.bfsd("snapshot diff evening")
	if t.Logf("the diff takes %v", time.Since(began)); strings.Count(diff, "renamed ") != files || strings.Count(diff, "changed ") != files+files/50+1 {
		t.Errorf("the diff has %d lines", strings.Count(diff, "\n"))
	}

	stop := keepReading(t, c, other)
	began = time.Now()
	command := u.Launch(u.Command(context.WithoutCancel(ctx), "snapshot", "restore", "evening", "/home", "--config", u.config()))
	used := u.Status(u.dir).Files().Bytes
	harness.Await(t, "pages to be copied", func() bool { f := u.Status(u.dir).Files(); return f != nil && f.Bytes > used+uint64(files)<<10 }, command.Output.String)
	primary := int(u.Status(u.dir).Replicas[0].Primary)
	u.running[primary].Kill()
	command.Kill()
	const running = "bfsd snapshot restore evening /home is running"
	listed := func() string { return u.bfsd("snapshot list") }
	says(t, listed(), running)
	u.startReplica(primary)
	harness.Await(t, "the replicas to finish the restore", func() bool { return !strings.Contains(listed(), running) }, listed)
	stop()
	t.Logf("the restore takes %v", time.Since(began))
	if d := cmp.Diff(before, everything()); d != "" {
		t.Errorf("(-evening +restored):\n%.3000s", d)
	}
	says(t, u.bfsd("snapshot diff evening"), "changed     /other\n")
	undo := undoName.FindString(command.Output.String())
	says(t, u.bfsd("status"), "bfsd snapshot delete "+undo)
	t.Log(u.bfsd("snapshot delete --dry-run "+undo), u.bfsd("snapshot delete "+undo))
	if f := u.AwaitEqualRoots(u.dir).Files(); f.SnapshotBytes > uint64(files)*420 {
		t.Errorf("the snapshot of the same files holds %d bytes", f.SnapshotBytes)
	}
}

// keepReading reads a file until stop is called.
func keepReading(t *testing.T, c *nfsclient.Client, file nfs3.FH) (stop func()) {
	var stopped atomic.Bool
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ; !stopped.Load(); time.Sleep(50 * time.Millisecond) { // a user's pace
			_, err := c.ReadFile(t.Context(), file)
			if err != nil && t.Context().Err() == nil {
				t.Errorf("reading beside the restore: %v", err)
			}
		}
	}()
	stop = func() {
		stopped.Store(true)
		harness.Receive(t, "the last read", ended)
	}
	t.Cleanup(stop)
	return stop
}
