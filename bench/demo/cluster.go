package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/admin/supervisor"
	"bfsd/internal/base/child"
	"bfsd/internal/base/ctxtime"
	"bfsd/internal/base/goruntime"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/test/loopback"
)

const (
	replicas  = 4
	gateway   = replicas // its index among the processes
	stopGrace = 30 * time.Second
)

// cluster runs the commands that an operator would. bfsd up does not fit: it restarts no process.
type cluster struct {
	bfsd, dir      string
	port           int                          // the first of the replicas'
	nfs, status    string                       // the gateway's addresses
	processes      [replicas + 1]*child.Process // nil: not started, or killed on purpose
	lifeline, hold *os.File                     // see supervisor.Tie
}

func newCluster(bfsd string) (*cluster, error) {
	port, err := loopback.Ports(2 + 3*replicas)
	if err != nil {
		return nil, err
	}
	address := func(port int) string { return net.JoinHostPort(loopback.Host(), strconv.Itoa(port)) }
	c := &cluster{bfsd: bfsd, nfs: address(port), status: address(port + 1), port: port + 2}
	if c.lifeline, c.hold, err = os.Pipe(); err != nil {
		return nil, err
	}
	c.dir, err = os.MkdirTemp("", "bfsd-demo-")
	return c, err
}

func (c *cluster) remove() error {
	_ = kill(c.processes[:]) // crashes reports those that had ended
	return errors.Join(c.hold.Close(), c.lifeline.Close(), os.RemoveAll(c.dir))
}

// prepare overrides the user's variables, which may name another cluster or other faults.
func (c *cluster) prepare(ctx context.Context, faults string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.bfsd, args...)
	supervisor.Tie(cmd, c.lifeline, append(goruntime.Environ(len(c.processes)),
		"BFSD_CONFIG="+filepath.Join(c.dir, "cluster.toml"), "BFSD_BYZANTINE="+faults))
	return cmd
}

// command runs bfsd to its end, and returns its standard output.
func (c *cluster) command(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := c.prepare(ctx, "", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("running bfsd %s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return out, nil
}

func (c *cluster) create(ctx context.Context) error {
	hosts := strings.Join(slices.Repeat([]string{loopback.Host()}, replicas), ",")
	if _, err := c.command(ctx, "init", "--dir", c.dir, "--hosts", hosts, "--port", strconv.Itoa(c.port)); err != nil {
		return err
	}
	return c.startAll(ctx)
}

// start starts a replica or the gateway, which outlives ctx.
func (c *cluster) start(ctx context.Context, id int, faults string) (err error) {
	name, args := fmt.Sprint("replica ", id), []string{"replica", "--id", strconv.Itoa(id)}
	if id == gateway {
		key := filepath.Join(c.dir, "gateway-100", "key")
		name, args = "the gateway", []string{"gateway", "--key", key, "--nfs", c.nfs, "--status", c.status}
	}
	c.processes[id], err = child.Start(name, c.prepare(context.WithoutCancel(ctx), faults, args...), nil)
	return err
}

// startAll returns when all replicas have caught up and the gateway has a link to each.
func (c *cluster) startAll(ctx context.Context) error {
	for id := range c.processes {
		if err := c.start(ctx, id, ""); err != nil {
			return err
		}
	}
	if _, err := c.command(ctx, "wait"); err != nil {
		return err
	}
	return c.awaitLinks(ctx)
}

func (c *cluster) startLiar(ctx context.Context, id int) error {
	if err := c.start(ctx, id, fmt.Sprintf("%d=lie", id)); err != nil {
		return err
	}
	// bfsd wait accepts no liar.
	if err := c.awaitStatus(ctx, func(r doctor.Report) error { return verdict.Ready(r.Replicas[id].Status, 1) }); err != nil {
		return err
	}
	return c.awaitLinks(ctx)
}

// awaitStatus waits until the report of bfsd status passes a check.
func (c *cluster) awaitStatus(ctx context.Context, check func(doctor.Report) error) error {
	return retry(ctx, func() error {
		report, err := c.report(ctx)
		if err != nil {
			return err
		}
		return check(report)
	})
}

func (c *cluster) awaitLinks(ctx context.Context) error {
	return retry(ctx, func() error {
		m, err := c.metrics(ctx)
		for id := range replicas {
			if err == nil && m[fmt.Sprintf(`bfsd_client_link_up{replica="%d"}`, id)] != 1 {
				return fmt.Errorf("no link to replica %d", id)
			}
		}
		return err
	})
}

func (c *cluster) restartGateway(ctx context.Context) error {
	if err := c.processes[gateway].Stop(stopGrace); err != nil {
		return err
	}
	return c.start(ctx, gateway, "")
}

func (c *cluster) report(ctx context.Context) (report doctor.Report, err error) {
	out, err := c.command(ctx, "status", "--json")
	if err != nil {
		return report, err
	}
	if err := json.Unmarshal(out, &report); err != nil {
		return report, fmt.Errorf("reading bfsd status --json: %w", err)
	}
	return report, nil
}

func (c *cluster) primary(ctx context.Context) (int, error) {
	report, err := c.report(ctx)
	return int(report.Primary), err
}

// crashes reports the processes that have ended by themselves.
func (c *cluster) crashes() (err error) {
	for _, p := range c.processes {
		if p != nil {
			err = errors.Join(err, p.Running())
		}
	}
	return err
}

// kill signals all processes before it waits for any, and sets them to nil. It reports those that
// had already ended.
func kill(processes []*child.Process) (err error) {
	for _, p := range processes {
		if p != nil {
			err = errors.Join(err, p.Running(), p.Cmd.Process.Kill())
			defer func() { <-p.Ended }()
		}
	}
	clear(processes)
	return err
}

// retry polls until try succeeds or ctx ends, as no event comes from other processes.
func retry(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if !ctxtime.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("waiting for the cluster: %w", err)
		}
	}
}
