package conformance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// secondPort is the NFS port of a second gateway. The replicas' own front ends take the ports after serverPort.
const secondPort = serverPort + 100

// TestTwoClients checks close-to-open consistency between two machines, each with a kernel and a gateway of its own: after
// one has closed a file, the other sees its changes when it opens the file (RFC 1813 §4.11 and the Linux client's nfs(5)).
func TestTwoClients(t *testing.T) {
	tier.Long(t)
	t.Run("NFS 4.2", func(t *testing.T) { checkTwoClients(t, version42) })
	for name, v := range map[string]version{"NFS 4.1": version41, "NFS 3": version3} {
		t.Run(name, func(t *testing.T) {
			tier.Hours(t)
			checkTwoClients(t, v)
		})
	}
}

func checkTwoClients(t *testing.T, v version) {
	second := tier.Stretch(kernelclient.UML, kernelclient.VM) // which is emulated, and slow
	n, cluster := kerneltest.Network(t, second.Available), t.TempDir()
	s, file := &harness.Site{T: t, Network: n}, filepath.Join(cluster, "cluster.toml")
	harness.StartUp(s, cluster)
	s.Run("gateway", "add", "second", "--like", "gateway", "--squash", "none", "--config", file)
	s.Admit(cluster, "replica-2")
	s.Start("gateway", "--config", file, "--key", harness.KeyPath(cluster, 103), "--nfs", s.Addr(secondPort))
	own := harness.ReplicaNFSPort(t, cluster, 2)
	a, b := startClient(t, n, kernelclient.Auto, v), startClient(t, n, second, v)
	b.mount = b.mountWith(kernelclient.MountOptions{Port: secondPort})
	a.script("mkdir -m 777 " + a.mount + "/shared")
	clients := []*client{a, b}
	dir := func(c *client) string { return c.mount + "/shared" }

	t.Run("opening shows what was written before the last close", func(t *testing.T) {
		for round := range 12 {
			writer, reader := clients[round%2], clients[(round+1)%2]
			want := fmt.Sprintf("round %2d", round) // constant length, so that the size shows no change
			writer.script(fmt.Sprintf("echo '%s' > %s/f", want, dir(writer)))
			if got := strings.TrimSpace(reader.script("cat " + dir(reader) + "/f")); got != want {
				t.Errorf("client %d wrote %q and closed; then client %d read %q", round%2, want, (round+1)%2, got)
			}
		}
	})
	t.Run("appending in turn", func(t *testing.T) {
		want := ""
		for round := range 10 {
			writer := clients[round%2]
			writer.script(fmt.Sprintf("echo line %d >> %s/log", round, dir(writer)))
			want += fmt.Sprintf("line %d\n", round)
		}
		for i, c := range clients {
			if got := c.script("cat " + dir(c) + "/log"); got != want {
				t.Errorf("client %d reads\n%s", i, got)
			}
		}
	})
	t.Run("a large file", func(t *testing.T) {
		sum := strings.Fields(a.script(fmt.Sprintf("head -c 9000001 /dev/urandom > %[1]s/big; sha256sum < %[1]s/big", dir(a))))[0]
		if got := strings.Fields(b.script("sha256sum < " + dir(b) + "/big"))[0]; got != sum {
			t.Errorf("client 0 wrote a file of SHA-256 %s, client 1 reads one of %s", sum, got)
		}
		b.script("printf changed | dd of=" + dir(b) + "/big bs=1 seek=4567890 conv=notrunc 2>/dev/null; truncate -s 5000000 " + dir(b) + "/big")
		if x, y := a.script("sha256sum < "+dir(a)+"/big"), b.script("sha256sum < "+dir(b)+"/big"); x != y || strings.HasPrefix(x, sum) {
			t.Errorf("after client 1 changed it: %s and %s, before %s", x, y, sum)
		}
	})
	t.Run("both see the same inode numbers, owners, modes and times", func(t *testing.T) {
		a.script(fmt.Sprintf("mkdir -p %[1]s/tree/d; echo x > %[1]s/tree/d/f; ln %[1]s/tree/d/f %[1]s/tree/g; ln -s d/f %[1]s/tree/l; mkfifo %[1]s/tree/p; chown -h 1001:2001 %[1]s/tree/*; touch -d @1234567890.123456789 %[1]s/tree/g", dir(a)))
		list := "/tree && find . -printf '%P %i %y %m %U %G %n %s %T@ %l\\n' | sort"
		if x, y := a.script("cd "+dir(a)+list), b.script("cd "+dir(b)+list); x != y {
			t.Errorf("client 0 sees\n%sclient 1 sees\n%s", x, y)
		}
	})
	t.Run("one of two exclusive creators wins", func(t *testing.T) {
		won, files := make([][]int, 2), tier.Stretch(50, 200)
		var both errgroup.Group
		for i, c := range clients {
			both.Go(func() error {
				return c.guest.Call(t.Context(), "exclusive", exclusiveRequest{dir(c), files}, &won[i], nil)
			})
		}
		kit.Must(t, both.Wait())
		all := slices.Sorted(slices.Values(slices.Concat(won...)))
		if len(all) != files || len(slices.Compact(all)) != files {
			t.Errorf("of %d files, client 0 created %d and client 1 %d", files, len(won[0]), len(won[1]))
		}
		if len(won[0]) == 0 || len(won[1]) == 0 {
			t.Log("one client was always first")
		}
	})
	t.Run("without caches changes are visible at once", func(t *testing.T) {
		x := a.mountWith(kernelclient.MountOptions{Port: serverPort, Extra: uncached}) + "/shared"
		y := b.mountWith(kernelclient.MountOptions{Port: secondPort, Extra: uncached}) + "/shared"
		a.script("echo one > " + x + "/n")
		b.script(fmt.Sprintf("test -e %[1]s/n; mv %[1]s/n %[1]s/m; mkdir %[1]s/e; ! test -e %[1]s/n", y))
		a.script(fmt.Sprintf("test ! -e %[1]s/n; grep -q one %[1]s/m; test -d %[1]s/e; mv %[1]s/m %[1]s/e/; chmod 600 %[1]s/e/m", x))
		b.script(fmt.Sprintf("test $(stat -c %%a %[1]s/e/m) = 600; ! rmdir %[1]s/e 2>/dev/null || exit 1; rm -r %[1]s/e", y))
		a.script(fmt.Sprintf("test ! -e %[1]s/e; ! ls %[1]s | grep -q '^[emn]$'", x))

		// Only version 4 keeps a removed file for the processes of another machine that have it open.
		want, wantExit := "Stale file handle", 1
		if a.version.major == 4 {
			want, wantExit = "data", 0
		}
		var out bytes.Buffer
		held := make(chan error, 1)
		go func() {
			exit, err := a.guest.Script(t.Context(), fmt.Sprintf("cd %s; echo data > f; exec 3< f; echo > ready; while test -e f; do sleep 0.1; done; cat <&3", x), &out, &out)
			if err == nil && exit != wantExit {
				err = fmt.Errorf("exit status %d", exit)
			}
			held <- err
		}()
		b.script(fmt.Sprintf("cd %s; while ! test -e ready; do sleep 0.1; done; rm f ready", y))
		if err := <-held; err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("reading a file that the other client removed: %v, %q", err, &out)
		}
	})
	cold := a.withoutCaches()
	t.Run("random scripts that alternate between front ends", func(t *testing.T) {
		cold.more = []string{a.mountWith(kernelclient.MountOptions{Port: own, Extra: uncached}) + "/cold"}
		cold.checkRandom(t, rounds(3))
	})
	t.Run("random scripts that alternate between machines", func(t *testing.T) {
		cold.more, cold.partner = nil, b
		b.mount = b.mountWith(kernelclient.MountOptions{Port: secondPort, Extra: uncached}) + "/cold"
		cold.checkRandom(t, rounds(3))
	})
	t.Run("random scripts that alternate between machines by version 4.2", func(t *testing.T) {
		first := a.by42("turns42", serverPort, uncached...)
		first.partner = b.by42("turns42", secondPort, uncached...)
		first.checkRandom(t, rounds(3))
	})
	t.Run("opening files of a read-only export", func(t *testing.T) { b.checkReadOnlyExport(t, cluster, own) })
}

// exclusiveRequest asks for Count exclusive creations in a directory that two clients share.
type exclusiveRequest struct {
	Dir   string
	Count int
}

// exclusive returns the numbers of the files that this client created.
func exclusive(_ context.Context, req exclusiveRequest, _ io.Writer) (any, error) {
	won := []int{}
	for i := range req.Count {
		fd, err := unix.Open(fmt.Sprintf("%s/exclusive%d", req.Dir, i), unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY|unix.O_CLOEXEC, 0o644)
		switch {
		case err == nil:
			won = append(won, i)
			if err := unix.Close(fd); err != nil {
				return nil, err
			}
		case !errors.Is(err, unix.EEXIST):
			return nil, fmt.Errorf("create file %d exclusively: %w", i, err)
		}
	}
	return won, nil
}
