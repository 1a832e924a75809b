package scale

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"bfsd/bench/capacity/internal/generate"
	"bfsd/bench/internal/launch"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/base/child"
	"bfsd/internal/cluster/sizing"
	"bfsd/internal/test/kernelclient"
	"bfsd/replica/config"
)

// A role is a replica's number, or one of these. Each has a cgroup.
const (
	replicas = 4
	gateway  = replicas
	command  = replicas + 1
	roles    = replicas + 2
)

const (
	nfsPort = 2049
	timeout = time.Hour // of any wait
)

// cluster is a running copy of a generated cluster, in a network namespace of its own. Only one
// goroutine may use it.
type cluster struct {
	*benchmark
	shape   generate.Shape
	dir     string
	network *kernelclient.Network
	guest   *kernelclient.Guest // nil until it is needed
	user    *user               // nil while the gateway is stopped
	cgroups [roles]string
	servers [gateway + 1]*child.Process // nil: stopped
	log     *os.File
	meter   meter

	before map[string][]byte // small files as the snapshot has them, by path; see edit
	edited map[string][]byte // the present beginnings of small files, by path
	edits  uint64            // calls of edit
	away   int               // the replica that misses changes
	andrew int               // runs so far

	workload workload.Spec // of the Andrew benchmark
}

func (b *benchmark) newCluster(ctx context.Context, shape generate.Shape) (*cluster, error) {
	state, err := b.state(ctx, shape)
	if err != nil {
		return nil, err
	}
	c := &cluster{benchmark: b, shape: shape, dir: state + "-running"}
	c.meter.disk = b.Dir
	for role := range roles {
		memory := sizing.ReplicaMemory(shape.Limit(), config.Disk)
		if role == gateway {
			memory = sizing.GatewayMemory
		}
		c.cgroups[role], err = b.groups.limited(strconv.Itoa(role), memory)
		if err != nil {
			return nil, err
		}
	}
	if err := clone(ctx, state, c.dir); err != nil {
		return nil, err
	}
	c.log, err = os.Create(c.path("log"))
	if err != nil {
		return nil, err
	}
	c.network, err = kernelclient.NewNetwork(ctx)
	if err != nil {
		return nil, errors.Join(err, c.log.Close())
	}
	return c, nil
}

// open starts the cluster for the first time. A scheduled snapshot would change what later
// operations cost, so there are none.
func (c *cluster) open(ctx context.Context) error {
	if err := c.startAll(ctx); err != nil {
		return err
	}
	if _, err := c.user.WriteFile(ctx, c.user.root, probeFile, nil, 0o666); err != nil {
		return err
	}
	if err := c.run(ctx, "snapshot", "schedule", "--off"); err != nil {
		return err
	}
	return c.deleteSnapshots(ctx)
}

// close ends all processes. The directory stays after a failure, for its log.
func (c *cluster) close(remove bool) error {
	err := errors.Join(c.stopAll(), c.network.Close(), c.log.Close())
	if err != nil || !remove {
		return err
	}
	return os.RemoveAll(c.dir)
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

// launch starts bfsd in the cgroup of a role. It finds cluster.toml in its working directory.
func (c *cluster) launch(ctx context.Context, role int, stdout io.Writer, args ...string) (*child.Process, error) {
	const enter = `echo $$ >"$0/cgroup.procs" && exec "$@"`
	cmd := c.network.Command(ctx, "sh", append([]string{"-c", enter, c.cgroups[role], c.Bfsd}, args...)...)
	cmd.Dir, cmd.Stdout = c.dir, stdout
	cmd.Env = append(os.Environ(), "TMPDIR="+c.dir, fmt.Sprint("GOMAXPROCS=", c.Threads))
	p, err := child.Start("bfsd "+strings.Join(args, " "), cmd, c.log)
	if err != nil {
		return nil, err
	}
	c.meter.add(role, p)
	return p, nil
}

// output runs a command to its end.
func (c *cluster) output(ctx context.Context, args ...string) ([]byte, error) {
	var out bytes.Buffer
	p, err := c.launch(ctx, command, &out, args...)
	if err != nil {
		return nil, err
	}
	if err := p.Wait(timeout); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, &out)
	}
	return out.Bytes(), nil
}

func (c *cluster) run(ctx context.Context, args ...string) error {
	_, err := c.output(ctx, args...)
	return err
}

// start starts a replica or the gateway, and does not wait for it.
func (c *cluster) start(ctx context.Context, role int) (err error) {
	args := []string{"replica", "--id", strconv.Itoa(role)}
	if role == gateway {
		args = []string{"gateway", "run", "--key", "gateway-100/key", "--nfs", nfsAddress}
	}
	c.servers[role], err = c.launch(context.WithoutCancel(ctx), role, nil, append(args, "--log-level", "INFO")...)
	return err
}

var nfsAddress = fmt.Sprint(kernelclient.Address, ":", nfsPort)

// await returns when all replicas have caught up, and vote.
func (c *cluster) await(ctx context.Context) error {
	return c.run(ctx, "wait", "--timeout", timeout.String())
}

// startAll returns when a user has mounted the files.
func (c *cluster) startAll(ctx context.Context) error {
	for role := range c.servers {
		if err := c.start(ctx, role); err != nil {
			return err
		}
	}
	if err := c.await(ctx); err != nil {
		return err
	}
	var refusal error
	err := launch.Await(ctx, time.Minute, "a mount", func(ctx context.Context) (bool, error) {
		c.user, refusal = c.mount(ctx)
		return refusal == nil, c.running()
	})
	if err != nil {
		return errors.Join(err, refusal)
	}
	return nil
}

// running fails if a server has ended by itself, as it does beyond its memory limit.
func (c *cluster) running() (err error) {
	for _, p := range c.servers {
		if p != nil {
			err = errors.Join(err, p.Running())
		}
	}
	return err
}

func (c *cluster) stop(role int) error {
	p := c.servers[role]
	if p == nil {
		return nil
	}
	c.servers[role] = nil
	c.meter.sample()
	return p.Stop(time.Minute)
}

func (c *cluster) stopAll() (err error) {
	c.unmount()
	for role := gateway; role >= 0; role-- {
		err = errors.Join(err, c.stop(role))
	}
	return err
}

func (c *cluster) killAll() (err error) {
	c.unmount()
	for _, p := range c.servers {
		err = errors.Join(err, p.Cmd.Process.Kill())
	}
	for role, p := range c.servers {
		<-p.Ended
		c.servers[role] = nil
	}
	return err
}

func (c *cluster) unmount() {
	if c.user != nil {
		c.user.Close()
		c.user = nil
	}
}

// status is a part of what bfsd status prints.
type status struct {
	View     int
	Primary  int
	Replicas []struct{ Executed int }
}

func (c *cluster) status(ctx context.Context) (s status, err error) {
	var out bytes.Buffer
	p, err := c.launch(ctx, command, &out, "status", "--json", "--timeout", "30s")
	if err != nil {
		return s, err
	}
	<-p.Ended // it fails while a replica is stopped
	if err := json.Unmarshal(out.Bytes(), &s); err != nil {
		return s, fmt.Errorf("read the output of bfsd status: %w: %s", err, p.LastWords(3))
	}
	return s, nil
}

func (s status) batches() (executed int) {
	for _, r := range s.Replicas {
		executed = max(executed, r.Executed)
	}
	return executed
}
