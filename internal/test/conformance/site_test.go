package conformance

import (
	"bufio"
	"bytes"
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/testbin"
)

func TestMain(m *testing.M) {
	handlers := Handlers()
	handlers["special"], handlers["exclusive"] = runSpecial, exclusive
	kernelclient.Agent(handlers)
	flag.Parse()
	if !long() && !explicit("rapid.checks") {
		if err := flag.Set("rapid.checks", "30"); err != nil {
			panic(err) // rapid has removed this flag
		}
	}
	os.Exit(m.Run())
}

// explicit reports whether a flag was set on the command line.
func explicit(name string) (given bool) {
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}

// serverPort is the NFS port of the tests' servers.
const serverPort = 2049

// version is a version of NFS.
type version struct{ major, minor int }

var version42 = version{4, 2}

// chosenVersion is the version for the checks that every version must pass.
func chosenVersion(t *testing.T) version {
	t.Helper()
	name := os.Getenv("BFSD_NFS_VERSION")
	v, ok := map[string]version{"": {3, 0}, "3": {3, 0}, "4": version42, "4.1": {4, 1}, "4.2": version42}[name]
	if !ok {
		t.Fatalf("BFSD_NFS_VERSION is %q, want 3, 4.1 or 4.2", name)
	}
	return v
}

// long reports whether to run the long forms of the tests.
func long() bool { return os.Getenv("BFSD_LONG_TESTS") != "" }

// startServer runs bfsd in the network until the test ends. It returns when the server is ready.
func startServer(t *testing.T, n *kernelclient.Network, args ...string) {
	t.Helper()
	binary := testbin.Bfsd(t)
	cmd := n.Command(context.WithoutCancel(t.Context()), binary, args...)
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatalf("start bfsd %v: %v", args, err)
	}
	ready := make(chan struct{})
	ended := make(chan error, 1)
	go func() {
		lines := bufio.NewScanner(out)
		for told := false; lines.Scan(); {
			if lines.Text() == "ready" && !told {
				told = true
				close(ready)
			}
		}
		ended <- cmd.Wait()
	}()
	select {
	case <-ready:
	case err := <-ended:
		t.Fatalf("bfsd %v ended before it was ready (%v):\n%s", args, err, &errs)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // if it has already ended, the select below reports that
		select {
		case err := <-ended:
			if err != nil {
				t.Errorf("bfsd ended with %v:\n%s", err, &errs)
			}
		case <-time.After(30 * time.Second):
			_ = cmd.Process.Kill()
			t.Errorf("bfsd did not end 30 s after SIGTERM: %v\n%s", <-ended, &errs)
		}
	})
}

// client is a guest with a mount under test and a local directory to compare with.
type client struct {
	t         *testing.T
	guest     *kernelclient.Guest
	mount     string   // mount of the server
	more      []string // mounts of the same files through other front ends
	partner   *client  // another machine that takes turns with this one, or nil
	reference string   // tmpfs, or ext4 if extended
	readOnly  string   // the same directory, read-only, for comparison with a read-only mount in more; or ""
	network   *kernelclient.Network
	batches   int
	version   version
	extended  bool         // the checks use what version 4.2 adds
	forgets   bool         // the client forgets names and attributes before each step
	known     []difference // accepted differences between this mount and a local file system
}

func startClient(t *testing.T, n *kernelclient.Network, kernel kernelclient.Kind) *client {
	t.Helper()
	guest, err := n.StartGuest(t.Context(), kernelclient.GuestOptions{Kind: kernel, Modules: []string{"nfsv4", "loop"}})
	if err != nil {
		t.Fatal(err)
	}
	c := &client{t: t, network: n, guest: guest, reference: "/mnt/reference", version: chosenVersion(t)}
	c.known = c.version.known()
	c.mount = c.mountServer()
	c.script("mkdir " + c.reference)
	return c
}

// known returns the accepted differences that concern every mount.
func (v version) known() []difference {
	if v.major == 4 {
		return slices.Concat(differences, version4Differences)
	}
	return differences
}

// mountServer mounts the server again with extra options.
func (c *client) mountServer(extra ...string) string {
	c.t.Helper()
	return c.mountWith(kernelclient.MountOptions{Port: serverPort, Extra: extra})
}

func (c *client) mountWith(options kernelclient.MountOptions) string {
	c.t.Helper()
	options.Server, options.Version, options.Minor = kernelclient.Address, c.version.major, c.version.minor
	dir, err := c.guest.Mount(c.t.Context(), options)
	if err != nil {
		c.t.Fatal(err)
	}
	return dir
}

// uncached are mount options that disable the client's caches.
var uncached = []string{"noac", "lookupcache=none", "nosharecache"}

// withoutCaches returns the client with another mount of the server, which caches as little as possible.
func (c *client) withoutCaches() *client {
	cold := *c
	cold.mount, cold.reference = c.mountServer(uncached...), c.reference+"/cold"
	cold.script("mkdir -p " + cold.reference + " " + cold.mount + "/cold")
	cold.mount += "/cold"
	cold.known = slices.Concat(c.version.known(), coldDifferences)
	return &cold
}

// forgetful returns the client with its own directories, which forgets names and attributes all the time.
func (c *client) forgetful() *client {
	cold := *c
	cold.forgets = true
	cold.mount, cold.reference = c.mount+"/forgetful", c.reference+"/forgetful"
	cold.script("mkdir -p " + cold.reference + " " + cold.mount)
	cold.known = slices.Concat(c.version.known(), coldDifferences)
	return &cold
}

// by42 returns the client with a mount of a port by version 4.2, and a reference that has all its
// features. It works in a directory of the given name.
func (c *client) by42(dir string, port int, options ...string) *client {
	c.t.Helper()
	x := &client{t: c.t, network: c.network, guest: c.guest, reference: "/mnt/" + dir, version: version42, extended: true}
	if err := x.guest.MountDisk(c.t.Context(), x.reference); err != nil {
		c.t.Fatal(err)
	}
	x.mount = x.mountWith(kernelclient.MountOptions{Port: port, Extra: options}) + "/" + dir
	x.script("mkdir -p " + x.mount)
	x.known = slices.Concat(version42.known(), coldDifferences)
	return x
}

// runs executes a program in the guest as a user, and returns its output and exit code.
func (c *client) runs(t *testing.T, as User, args ...string) (string, int) {
	t.Helper()
	var out bytes.Buffer
	exit, err := c.guest.Exec(t.Context(), kernelclient.Job{Args: args, UID: as.UID, GID: as.GID, Groups: as.Groups}, &out, &out)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(out.String()), exit
}

// script runs a shell script in the guest as root. It must succeed.
func (c *client) script(script string) string {
	c.t.Helper()
	var out bytes.Buffer
	exit, err := c.guest.Script(c.t.Context(), "set -eu\n"+script, &out, &out)
	if err != nil {
		c.t.Fatal(err)
	}
	if exit != 0 {
		c.t.Fatalf("the script failed with status %d:\n%s\n%s", exit, script, &out)
	}
	return out.String()
}

// plainSite returns a client with the given kernel, of an unreplicated server.
func plainSite(t *testing.T, kernel kernelclient.Kind) *client {
	t.Helper()
	n := kerneltest.Network(t, kernel.Available)
	startServer(t, n, "plain", "--nfs", net.JoinHostPort(kernelclient.Address, strconv.Itoa(serverPort)))
	return startClient(t, n, kernel)
}

// run runs cases on the mount and on the reference.
func (c *client) run(t *testing.T, cases []Case) []pair {
	t.Helper()
	pairs := make([]pair, len(cases))
	if c.partner != nil {
		for i := range cases {
			pairs[i] = c.runInTurn(t, &cases[i])
		}
		return pairs
	}
	c.batches++
	at := func(roots ...string) (dirs []string) {
		for _, root := range roots {
			dirs = append(dirs, fmt.Sprintf("%s/run%d", root, c.batches))
		}
		return dirs
	}
	dirs := [][]string{at(append([]string{c.mount}, c.more...)...), at(c.reference)}
	if c.readOnly != "" {
		dirs[1] = at(c.reference, c.readOnly)
	}
	var result RunResult
	in := RunRequest{Dirs: dirs, Cases: cases, Forget: c.forgets}
	if err := c.guest.Call(t.Context(), "conformance.run", in, &result, nil); err != nil {
		t.Fatal(err)
	}
	for i, both := range result.Transcripts {
		pairs[i] = pair{&cases[i], &both[0], &both[1]}
	}
	return pairs
}

// name joins the parts of a case's name.
func name(parts ...any) string {
	var b strings.Builder
	for i, p := range parts {
		if i > 0 {
			b.WriteByte(' ')
		}
		fmt.Fprint(&b, p)
	}
	return b.String()
}
