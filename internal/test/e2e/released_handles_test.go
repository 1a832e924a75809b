package e2e

import (
	"crypto/sha256"
	"encoding/binary"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/nfs"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// computedHandle derives the handle of /hello.txt from cluster.toml, as release 0.1 did.
func (c *cluster) computedHandle(client *nfsclient.Client, root nfs3.FH) nfs3.FH {
	c.T.Helper()
	found, err := client.Lookup(c.T.Context(), root, "hello.txt")
	c.must(err)
	seed, ino := c.file().Seed, found.Attr.FileID
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(seed[:], ino))
	return nfs.AppendHandle(nil, [8]byte(root), fsop.Handle{Ino: ino, Gen: binary.BigEndian.Uint64(sum[:])})
}

func wantStale(t *testing.T, client *nfsclient.Client, file nfs3.FH) {
	t.Helper()
	_, attrErr := client.GetAttr(t.Context(), file)
	_, readErr := client.ReadFile(t.Context(), file)
	for _, err := range []error{attrErr, readErr} {
		status, _ := nfsclient.Status(err)
		if status != nfs3.ErrStale {
			t.Errorf("a call with a computed handle gives %v", err)
		}
	}
}

// answerRenewal runs bfsd handles renew on a terminal.
func (c *cluster) answerRenewal(answer string, code int) {
	c.T.Helper()
	line := terminal.QuoteAll(testbin.Build(c.T, c.Build), "handles", "renew", "--config", c.config())
	cmd := c.Program(c.T.Context(), "script", "-qec", line, "/dev/null")
	cmd.Stdin = strings.NewReader(answer + "\n")
	out, err := harness.CombinedOutput(c.T, cmd)
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(out, "must have unmounted") {
		c.T.Fatalf("bfsd handles renew, answered with %q: %v: %s", answer, err, out)
	}
}

// findingsAboutHandles runs bfsd doctor, whose exit code also depends on the machine.
func (c *cluster) findingsAboutHandles() (lines []string) {
	c.T.Helper()
	out, _ := harness.CombinedOutput(c.T, c.Command(c.T.Context(), "doctor", "--timeout", "1m", "--config", c.config()))
	says(c.T, out, " ok\n")
	return slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool { return !strings.Contains(line, " handles: ") })
}

func TestHandlesOfTheFirstReleaseAreRenewed(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	t.Run("today's gateway", func(t *testing.T) { renewBehindGateway(t, "") })
	t.Run("the last release's", func(t *testing.T) {
		tier.Long(t)
		renewBehindGateway(t, lastRelease)
	})
}

// renewBehindGateway renews the handles while a gateway caches a file. commit is that of the
// gateway's release, or "".
func renewBehindGateway(t *testing.T, commit string) {
	r, c := storedBy(t, firstRelease), newCluster(harness.NewSite(t))
	copyReleased(t, r.dir, c.dir, c.Host())
	c.start()
	c.keepGuests()
	c.awaitNewestLevel()
	if commit != "" {
		c.gateway.Stop()
		c.program = testbin.Commit(t, commit)
		c.startGateway(config.FirstGateway)
	}
	advice := "bfsd handles renew --config " + terminal.Quote(c.config())
	harness.Await(t, "the replicas to find the old files", func() bool {
		return c.Status(c.dir).ComputableHandles(c.file(), c.config()) != nil
	}, func() string { return "none are reported" })
	says(t, c.exits(exit.Failure, "status"), "Unmount the file system", advice)
	if found := c.findingsAboutHandles(); len(found) != 1 || !strings.HasPrefix(strings.ToLower(found[0]), "wrong") {
		t.Errorf("doctor says %q", found)
	}

	root, client := c.MountLibrary(c.nfs)
	computed := c.computedHandle(client, root)
	c.answerRenewal("n", exit.Usage)
	c.await("the gateway to cache", func(all []harness.Replica) bool {
		_, err := client.ReadFile(t.Context(), computed)
		c.must(err)
		return !slices.ContainsFunc(all, func(r harness.Replica) bool { return !slices.Contains(r.Followers, uint32(config.FirstGateway)) })
	})
	c.answerRenewal("y", exit.OK)
	wantStale(t, client, computed)
	r.compareFiles(t, client, root, "listing.txt")
	wantStale(t, client, computed) // with the file in the cache again

	c.AwaitEqualRoots(c.dir)
	c.bfsd("status")
	if found := c.findingsAboutHandles(); len(found) > 0 {
		t.Errorf("after the renewal doctor says %q", found)
	}
	says(t, c.bfsd("handles renew"), "nothing was changed")

	archive := filepath.Join(t.TempDir(), "renewed.tar")
	c.bfsd("backup create --output", archive)
	r.restoresWithoutComputableHandles(t, archive)
}

func TestABackupOfTheFirstReleaseGetsNewHandles(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	r := storedBy(t, firstRelease)
	r.restoresWithoutComputableHandles(t, filepath.Join(r.dir, "..", "backup.tar"))
}

func (r release) restoresWithoutComputableHandles(t *testing.T, archive string) {
	t.Helper()
	c := &cluster{Site: harness.Local(t), dir: r.imported(t, archive)}
	_, addr := harness.StartUp(c.Site, c.dir)
	root, client := c.MountLibrary(addr)
	wantStale(t, client, c.computedHandle(client, root))
	r.compareFiles(t, client, root, "listing.txt")
	says(t, c.bfsd("handles renew"), "nothing was changed")
}
