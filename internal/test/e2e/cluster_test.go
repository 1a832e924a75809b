package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/goruntime"
	"bfsd/internal/cluster/exports"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/testbin"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// cluster is made by bfsd init, and the test starts and stops each of its processes. Without flags
// it is the one that a user gets:
//
//	c := newCluster(harness.NewSite(t)).init().start()
//
// harness.StartUp can run its directory instead.
type cluster struct {
	*harness.Site
	dir     string
	program string                  // of init and of the servers that start next; other commands are today's
	flags   []string                // of the replicas
	running map[int]*harness.Server // by replica
	gateway *harness.Server
	nfs     string // the gateway's address

	lab   *netlab.Lab    // nil: the replicas run at the site
	hosts []*netlab.Host // by replica
}

func newCluster(s *harness.Site) *cluster {
	return &cluster{
		Site: s, dir: filepath.Join(s.T.TempDir(), "cluster"), program: testbin.Build(s.T, s.Build),
		running: map[int]*harness.Server{}, nfs: s.Addr(s.NFSPort()),
	}
}

func (c *cluster) config() string { return filepath.Join(c.dir, "cluster.toml") }

func (c *cluster) file() *config.Cluster {
	c.T.Helper()
	file, err := config.Load(c.config())
	c.must(err)
	return file
}

func (c *cluster) must(err error) {
	c.T.Helper()
	harness.Must(c.T, err)
}

// edit changes the operator's cluster.toml, and returns it.
func (c *cluster) edit(change func(*config.Cluster)) *config.Cluster {
	c.T.Helper()
	file := c.file()
	change(file)
	c.must(file.Save(c.config()))
	return file
}

func (c *cluster) init(flags ...string) *cluster {
	c.T.Helper()
	place := c.Placement(c.dir)
	if c.lab != nil {
		place = []string{"--dir", c.dir, "--hosts", addresses(c.hosts)}
	}
	kit.Output(c.T, c.Program(c.T.Context(), c.program, slices.Concat([]string{"init"}, place, flags)...))
	return c
}

// start runs the replicas with these flags, and the first gateway. It returns once all replicas
// are linked to each other. If the gateway is on a network, guests may mount all gateways.
func (c *cluster) start(flags ...string) *cluster {
	c.T.Helper()
	c.flags = flags
	for id := range c.file().N() {
		c.startReplica(id)
	}
	c.await("links between all replicas", func(all []harness.Replica) bool {
		return !slices.ContainsFunc(all, func(r harness.Replica) bool { return r.Peers != len(all)-1 })
	})
	level := fsop.FeatureLevel(c.file().FeatureLevel)
	if level < fsop.LevelOldest { // today's wait refuses a release that is too old for a rolling upgrade
		kit.Output(c.T, c.Program(c.T.Context(), c.program, "wait", "--config", c.config()))
	} else {
		c.wait()
	}
	isOpen := level < fsop.LevelClosed // an earlier release has made it
	if !isOpen && !netip.MustParseAddrPort(c.nfs).Addr().IsLoopback() {
		c.Admit(c.dir, c.gateways()...)
	}
	c.startGateway(config.FirstGateway)
	return c
}

// mountable lets guests mount the own front ends of replicas that run.
func (c *cluster) mountable() *cluster {
	c.T.Helper()
	c.Admit(c.dir, exports.ReplicaNames(c.file().N())...)
	return c
}

// gateways returns the names of those in cluster.toml.
func (c *cluster) gateways() (names []string) {
	for _, client := range c.file().Clients {
		if client.IsGateway() {
			names = append(names, client.Name)
		}
	}
	return names
}

// keepGuests gives the operator's decision on the export policy of an earlier release, without which
// the feature level does not reach fsop.LevelClosed. The site and its guests keep what they have.
func (c *cluster) keepGuests() {
	c.T.Helper()
	var flags []string
	for _, name := range slices.Concat(c.gateways(), exports.ReplicaNames(c.file().N())) {
		flags = append(flags, "--keep-hosts", name+"="+kernelclient.Subnet)
	}
	c.bfsd("export-policy upgrade", flags...)
}

// server prepares a process on a host of the lab, or with nil at the site.
func (c *cluster) server(host *netlab.Host, args ...string) *exec.Cmd {
	command := c.Program
	if host != nil {
		command = host.Command
	}
	cmd := command(context.WithoutCancel(c.T.Context()), c.program, args...)
	cmd.Env = append(goruntime.Environ(5), c.Env...) // as under bfsd up: all share this machine's cores
	return cmd
}

// startReplica does not wait for the replica.
func (c *cluster) startReplica(id int, more ...string) *harness.Server {
	c.T.Helper()
	args := slices.Concat([]string{"replica", "--config", c.config(), "--id", strconv.Itoa(id)}, c.flags, more)
	c.running[id] = c.Launch(c.server(c.hostAt(c.file().Replicas[id].Peer), args...))
	return c.running[id]
}

// restartAs installs another program, and restarts one replica.
func (c *cluster) restartAs(program string, id int) *harness.Server {
	c.T.Helper()
	c.program = program
	c.running[id].Stop()
	return c.startReplica(id)
}

func (c *cluster) startGateway(key wire.ClientID, more ...string) {
	c.T.Helper()
	args := []string{"gateway", "--config", c.config(), "--key", harness.KeyPath(c.dir, key), "--nfs", c.nfs}
	c.gateway = c.Launch(c.server(nil, append(args, more...)...)).AwaitReady()
}

// exits runs an operator's command that must end with an exit code, and returns all its output.
func (c *cluster) exits(code int, command string, args ...string) string {
	c.T.Helper()
	line := slices.Concat(strings.Fields(command), args, []string{"--config", c.config()})
	if command == "status" || command == "doctor" {
		line = append(line, "--timeout", "1m") // by default a replica has two seconds to answer
	}
	cmd := c.Command(c.T.Context(), line...)
	out, err := harness.CombinedOutput(c.T, cmd)
	if cmd.ProcessState.ExitCode() != code {
		c.T.Fatalf("bfsd %s %v: %v, want exit code %d: %s", command, args, err, code, out)
	}
	return out
}

// reportTo gives the cluster's failures to a part of a benchmark, until undo is called.
func (c *cluster) reportTo(b *testing.B) (undo func()) {
	whole, part := c.Site, *c.Site
	part.T = b
	c.Site = &part
	return func() { c.Site = whole }
}

// bfsd runs an operator's command that must succeed.
func (c *cluster) bfsd(command string, args ...string) string {
	c.T.Helper()
	return c.exits(0, command, args...)
}

// wait runs bfsd wait, as in the guide.
func (c *cluster) wait(ids ...int) {
	c.T.Helper()
	command := "wait"
	for _, id := range ids {
		command += fmt.Sprint(" --id ", id)
	}
	c.bfsd(command)
}

func (c *cluster) metrics(id int) string {
	c.T.Helper()
	return c.metricsAt(c.file().Replicas[id].Status)
}

// metricsAt takes the address of a status page.
func (c *cluster) metricsAt(page string) string {
	c.T.Helper()
	web := &http.Client{Transport: &http.Transport{DisableCompression: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return c.Dial(ctx, addr)
	}}}
	defer web.CloseIdleConnections()
	resp, err := web.Get("http://" + page + "/metrics")
	kit.Must(c.T, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<22))
	kit.Must(c.T, err)
	return string(text)
}
