// Package supervisor runs a whole cluster on one machine, for bfsd up: it makes or adapts
// cluster.toml, starts this program once for each member, and watches the processes. It restarts
// none. It knows their command lines and ports, but not what they do. Start reading at
// supervisor.go.
package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/server"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch/follow"
)

// Options are the flags of bfsd up, which errors name, and where to report.
type Options struct {
	Dir        string            // absolute
	NFS        string            // HOST:PORT of the gateway; the replicas listen on HOST too, so it must be one address
	Status     string            // HOST:PORT of the status page; "": a free port
	Replicas   int               // 0: as the cluster has, or four
	Durability config.Durability // "": as the cluster has, or the default
	MaxBytes   uint64            // of a new cluster; 0: what fits the machine
	MaxFiles   uint64
	TakeOver   bool // the directory counts as an original, even if it is a copy
	Frontend   server.Frontend
	LogLevel   slog.Level // of the processes

	Log     *slog.Logger
	Stderr  io.Writer             // for news of slow starts and ended processes
	Created func()                // Open has made a new cluster
	Found   func(*config.Cluster) // Open goes on with an existing one
}

// Cluster is a cluster on this machine. It holds the lock of its directory from Open to Close. NFS
// and Status have the ports that Open has chosen. Only one goroutine may use it.
type Cluster struct {
	Options

	Config *config.Cluster // in the epoch in which Open has found it

	Copy clusterdir.Copy // as Open has found it

	ServesRoot     bool // Start has found that the gateway lets this machine mount /
	ServesStandard bool // and that it also serves server.StandardPort

	file   *config.Cluster
	epochs *follow.Keeper
	own    []clusterdir.Home // the replicas of Config that run here

	running        []*clusterProcess // those of own, the gateway, then newcomers
	lifeline, hold *os.File          // its reading and its writing end; nil before Start
	inherited      *os.File          // childrenLock; nil before Start
	unlock         func()
}

// Open loads or creates the cluster in a directory, and finds ports for it. It starts nothing.
func Open(ctx context.Context, o Options) (*Cluster, error) {
	host, _, err := net.SplitHostPort(o.NFS)
	if err != nil {
		return nil, err
	}
	unlock, err := clusterdir.Lock(o.Dir)
	if err != nil {
		return nil, err
	}
	c := &Cluster{Options: o, unlock: unlock}
	if err := c.prepare(ctx, host); err != nil {
		unlock()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) prepare(ctx context.Context, host string) error {
	if err := c.awaitOrphans(ctx); err != nil {
		return err
	}
	// The probe holds the port until the gateway starts, so a busy port is reported before anything
	// is made or started.
	probe, err := listen.TCP(ctx, "NFS (--nfs)", c.NFS)
	if exit.Code(err) == exit.PortBusy {
		if port, none := nextFreePort(ctx, host, otherPort); none == nil {
			err = fmt.Errorf("%w. This one is free: --nfs %s", err, net.JoinHostPort(host, strconv.Itoa(port)))
		}
	}
	if err != nil {
		return err
	}
	c.NFS = probe.Addr().String()
	c.Config, err = c.load(ctx, host, probe.Addr().(*net.TCPAddr).Port)
	if err != nil {
		probe.Close()
		return err
	}
	if err := probe.Close(); err != nil {
		return fmt.Errorf("releasing %s for the gateway: %w", c.NFS, err)
	}
	c.Status, err = c.statusAddress(ctx, host)
	return err
}

func (c *Cluster) configPath() string { return filepath.Join(c.Dir, "cluster.toml") }

// stopGrace is the time that processes have to shut down.
const stopGrace = 10 * time.Second

// Close stops the processes, waits for them, and unlocks the directory.
func (c *Cluster) Close() {
	stopProcesses(c.running)
	c.hold.Close() // harmless if nil
	c.lifeline.Close()
	c.inherited.Close()
	c.unlock()
}

// ErrNoGateway says that only the replicas run, because no gateway's key is here.
var ErrNoGateway = errors.New("no gateway is left")

// Start starts the processes, and returns once the cluster answers. Call it once. Processes may run
// after an error too, until Close.
func (c *Cluster) Start(ctx context.Context) error {
	var err error
	if c.lifeline, c.hold, err = os.Pipe(); err != nil {
		return fmt.Errorf("making the processes' lifeline: %w", err)
	}
	c.inherited, err = c.lockForChildren()
	if err != nil {
		return fmt.Errorf("locking %s in %s: %w", childrenLock, terminal.Quote(c.Dir), err)
	}
	for _, home := range c.own {
		if err := c.startReplica(home); err != nil {
			return err
		}
	}
	gateway := c.gateway()
	if gateway == "" { // a new one needs running replicas
		return ErrNoGateway
	}
	standardWasFree := isStandardFree(ctx, c.NFS)
	if err := c.start("the gateway", clusterdir.Home{Dir: gateway}, "gateway", "--config="+c.configPath(), "--key="+filepath.Join(gateway, "key"), "--nfs", c.NFS, "--status", c.Status, "--rpcbind", c.Frontend.Rpcbind); err != nil {
		return err
	}
	if err := waitReady(ctx, c.Stderr, c.NFS, c.running, c.Config, startTimeout); err != nil {
		return err
	}
	err = giveRoot(ctx, c.NFS)
	if err != nil && !isRefusal(err) {
		c.Log.Warn("the root directory still belongs to root: giving it to this user failed", "err", err)
	}
	c.ServesRoot = !isRefusal(FirstCall(ctx, c.NFS))
	c.ServesStandard = standardWasFree && servesStandard(ctx, c.NFS)
	awaitFrontEnds(ctx, c.Config, c.running[:len(c.own)])
	return nil
}

// Current returns the cluster in the newest epoch that its processes have stored.
func (c *Cluster) Current() *config.Cluster {
	_ = clusterdir.LearnNearby(c.epochs, c.configPath()) // this chain is stored only where that works
	return c.epochs.Chain().Cluster()
}

// gateway returns the directory of the first gateway that the cluster accepts and whose key is
// here; "" if there is none.
func (c *Cluster) gateway() string {
	for _, client := range c.Config.Clients {
		home := clusterdir.Client(c.Dir, &client)
		if _, err := os.Stat(filepath.Join(home, "key")); err == nil && client.IsGateway() {
			return home
		}
	}
	return ""
}

// watchEvery is the time between two looks at the processes and the directory.
const watchEvery = 250 * time.Millisecond

// Watch follows Start. It waits until ctx ends, and reports processes that end before that. The
// others go on: the group without a replica, or the replicas, which hold the files, without the
// gateway. It fails when none is left. It also starts the newcomers that bfsd member prepares.
func (c *Cluster) Watch(ctx context.Context) error {
	look := time.Tick(watchEvery)
	reported, newcomers := map[*clusterProcess]bool{}, map[auth.PublicKey]bool{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-look:
		}
		c.startNewcomers(newcomers)
		for _, ch := range c.running {
			if reported[ch] || ch.Running() == nil {
				continue
			}
			reported[ch] = true
			if !slices.ContainsFunc(c.running, func(other *clusterProcess) bool { return !reported[other] }) {
				return fmt.Errorf("%s ended (%s), as all others have; their logs are beside their data in %s", ch.Name, ch.How(), terminal.Quote(c.Dir))
			}
			fmt.Fprintf(c.Stderr, "bfsd up: %s ended (%s); the others go on. Restart it with: %s\n", ch.Name, ch.How(), ch.commandLine())
			if words := ch.LastWords(wordsShown); words != "" {
				fmt.Fprintf(c.Stderr, "The end of its log %s:\n%s\n", terminal.Quote(ch.logPath), words)
			}
		}
	}
}
