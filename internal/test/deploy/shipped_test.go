package deploy_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/nfs/nfs3"
)

// exampleHosts gives addresses to the hosts of prometheus.yml. The gateway's is not 127.0.0.1, so
// Prometheus reaches it only if another machine would.
var exampleHosts = strings.NewReplacer("a.example", "127.0.0.10", "b.example", "127.0.0.11",
	"c.example", "127.0.0.12", "d.example", "127.0.0.13", "gateway.example", "127.0.0.20", "mirror.example", "127.0.0.21")

var unitEnvironment = regexp.MustCompile(`(?m)^Environment=(.*)$`)

// shippedCluster runs members with the command lines of the units, in which only paths change. It
// has a network namespace, so that the ports stay.
type shippedCluster struct {
	t   *testing.T
	ns  *netns.Namespace
	dir string // stands for /etc/bfsd and /var/lib/bfsd
}

// shippedSize is the size of the file system in bytes: small, so that it is soon full.
const shippedSize = 16 << 20

func newShippedCluster(t *testing.T) *shippedCluster {
	t.Helper()
	prereq.Kernel(t, netns.Available())
	ns, err := netns.New(t.Context())
	kit.Must(t, err)
	t.Cleanup(func() { ns.Close() })
	c := &shippedCluster{t: t, ns: ns, dir: t.TempDir()}
	c.run("init", "--dir", c.dir, "--max-bytes", strconv.Itoa(shippedSize),
		"--hosts", exampleHosts.Replace("a.example,b.example,c.example,d.example"))
	kit.Must(t, os.Symlink("gateway-100", filepath.Join(c.dir, "gateway")))
	return c
}

// run runs a command of bfsd, which must succeed.
func (c *shippedCluster) run(args ...string) {
	c.t.Helper()
	cmd := c.ns.Command(c.t.Context(), testbin.Bfsd(c.t), args...)
	cmd.Env = append(os.Environ(), "BFSD_CONFIG="+filepath.Join(c.dir, "cluster.toml"))
	kit.Output(c.t, cmd)
}

// launch runs a program until the test ends.
func (c *shippedCluster) launch(program string, args, env []string) *harness.Server {
	c.t.Helper()
	cmd := c.ns.Command(context.WithoutCancel(c.t.Context()), program, args...)
	cmd.Env = append(os.Environ(), env...)
	return harness.Local(c.t).Launch(cmd)
}

func (c *shippedCluster) startUnit(file, instance, program string, env ...string) *harness.Server {
	c.t.Helper()
	unit := kit.Read(c.t, file)
	here := strings.NewReplacer("%i", instance, "/etc/bfsd", c.dir, "/var/lib/bfsd", c.dir)
	args := strings.Fields(execStart.FindStringSubmatch(unit)[1])
	for i := range args {
		args[i] = here.Replace(args[i])
	}
	for _, m := range unitEnvironment.FindAllStringSubmatch(unit, -1) {
		env = append(env, m[1])
	}
	return c.launch(program, args, env)
}

func (c *shippedCluster) startReplica(id int, program string, env ...string) *harness.Server {
	c.t.Helper()
	return c.startUnit(deployDir+"bfsd-replica@.service", strconv.Itoa(id), program, env...)
}

// statusDropIn returns the manual's drop-in that opens a gateway's status port.
func statusDropIn(t *testing.T) string {
	t.Helper()
	block := regexp.MustCompile("(?s)<!-- test: gateway-status -->\n```ini\n(.*?)```")
	return block.FindStringSubmatch(kit.Read(t, deployDir+"../docs/monitoring.md"))[1]
}

// startGateway starts a gateway that Prometheus reaches, and returns when it is ready.
func (c *shippedCluster) startGateway() *harness.Server {
	c.t.Helper()
	unit := filepath.Join(c.dir, "scraped-gateway.service")
	dropIn := strings.Replace(statusDropIn(c.t), "ExecStart=bfsd ", "ExecStart=/usr/local/bin/bfsd ", 1)
	kit.Write(c.t, unit, execStart.ReplaceAllString(kit.Read(c.t, deployDir+"bfsd-gateway.service"), "")+dropIn, 0o644)
	gateway := c.startUnit(unit, "", testbin.Bfsd(c.t))
	gateway.AwaitReady()
	return gateway
}

// gatewayUser is root on a machine that has mounted the gateway.
type gatewayUser struct {
	t      *testing.T
	client *nfsclient.Client
	root   nfs3.FH
}

func (c *shippedCluster) mount() *gatewayUser {
	c.t.Helper()
	conn, err := c.ns.Dial(c.t.Context(), "127.0.0.1:12049")
	kit.Must(c.t, err)
	client := nfsclient.New(conn)
	c.t.Cleanup(func() { client.Close() })
	u := &gatewayUser{t: c.t, client: client.As(0, 0)}
	u.root, err = u.client.Mount(c.t.Context(), "/")
	kit.Must(c.t, err)
	return u
}

// work has the replicas order so many batches.
func (u *gatewayUser) work(batches int) {
	u.t.Helper()
	for range batches {
		if _, err := u.client.WriteFile(u.t.Context(), u.root, "empty", nil, 0o644); err != nil {
			u.t.Fatal(err)
		}
	}
}

// The units of earlier releases opened no status port, so another program may have it.
func TestAnUpgradedGatewayStartsThoughItsStatusPortIsTaken(t *testing.T) {
	c := newShippedCluster(t)
	other, err := c.ns.Listen(t.Context(), "127.0.0.1:12080")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	gateway := c.startGateway()
	gateway.Stop()
	if log := gateway.Output.String(); !strings.Contains(log, "12080: the port is taken") {
		t.Errorf("the gateway does not say why it has no metrics:\n%s", log)
	}
}
