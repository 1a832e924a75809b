package conformance

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func TestMain(m *testing.M) {
	maps.Copy(ops, aclOps)
	handlers := Handlers()
	handlers["special"] = kernelclient.Typed(runSpecial)
	handlers["exclusive"] = kernelclient.Typed(exclusive)
	kernelclient.Agent(handlers)
	flag.Parse()
	if !explicit("rapid.checks") {
		if err := flag.Set("rapid.checks", "5"); err != nil {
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
const serverPort = harness.Port

// version is a version of NFS.
type version struct{ major, minor int }

var version3, version41, version42 = version{3, 0}, version{4, 1}, version{4, 2}

// long reports whether to run the long forms of the tests, which take hours.
func long() bool { return tier.Stretch(false, true) }

// client is a guest with a mount under test and a local directory to compare with.
type client struct {
	t          *testing.T
	guest      *kernelclient.Guest
	mount      string   // mount of the server
	more       []string // mounts of the same files through other front ends
	partner    *client  // another machine that takes turns with this one, or nil
	reference  string   // tmpfs, or ext4 if extended
	readOnly   string   // the same directory, read-only, for comparison with a read-only mount in more; or ""
	network    *kernelclient.Network
	batches    int
	version    version
	extended   bool         // the checks use what version 4.2 adds
	exhaustive bool         // see share
	forgets    bool         // the client forgets names and attributes before each step
	known      []difference // accepted differences between this mount and a local file system
}

func startClient(t *testing.T, n *kernelclient.Network, kernel kernelclient.Kind, v version, modules ...string) *client {
	t.Helper()
	guest, err := n.StartGuest(t.Context(), kernelclient.GuestOptions{Kind: kernel, Modules: append(modules, "nfsv4", "loop")})
	kit.Must(t, err)
	c := &client{t: t, network: n, guest: guest, reference: "/mnt/reference", version: v}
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
	kit.Must(c.t, err)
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
	x.exhaustive = c.exhaustive
	kit.Must(c.t, x.guest.MountDisk(c.t.Context(), x.reference))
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
	kit.Must(t, err)
	return strings.TrimSpace(out.String()), exit
}

// script runs a shell script in the guest as root. It must succeed.
func (c *client) script(script string) string {
	c.t.Helper()
	return harness.RunScript(c.t, c.guest, script)
}

// plainSite returns a client with the given kernel, of an unreplicated server.
func plainSite(t *testing.T, kernel kernelclient.Kind, v version) *client {
	t.Helper()
	n := kerneltest.Network(t, kernel.Available)
	s := harness.Site{T: t, Network: n}
	s.Start("plain", "--nfs", s.Addr(serverPort))
	return startClient(t, n, kernel, v)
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
	var result [][]Transcript
	in := RunRequest{Dirs: dirs, Cases: cases, Forget: c.forgets}
	kit.Must(t, c.guest.Call(t.Context(), "conformance.run", in, &result, nil))
	for i, both := range result {
		pairs[i] = pair{&cases[i], &both[0], &both[1]}
	}
	return pairs
}

// name joins the parts of a case's name.
func name(parts ...any) string {
	return strings.TrimSuffix(fmt.Sprintln(parts...), "\n")
}
