package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"bfsd/internal/clusterdir"
	"bfsd/internal/exit"
	"bfsd/internal/goruntime"
	"bfsd/internal/listen"
	"bfsd/internal/nfsclient"
	"bfsd/internal/terminal"
	"bfsd/replica/config"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

type upCmd struct {
	Dir        string `default:"bfsd-data" placeholder:"DIR" nonempty:"" help:"The cluster's directory (${default}); created if missing."`
	NFS        string `name:"nfs" default:"127.0.0.1:12049" placeholder:"HOST:PORT" help:"The gateway serves NFS and MOUNT here (${default}); the replicas listen on HOST too."`
	Status     string `placeholder:"HOST:PORT" help:"The gateway serves the status page and its metrics here (default: 127.0.0.1:12080, or the next free port)."`
	Replicas   int    `placeholder:"N" help:"How many replicas a new cluster gets: 3f+1 to tolerate f faulty ones (4)."`
	Durability string `placeholder:"memory|os|disk" help:"What an acknowledged write survives: memory (f replicas' loss), os (kill -9 of all), disk (a power cut of all; the default of a new cluster)."`
	limitFlags
	frontendFlags
}

func (upCmd) Help() string {
	return `Makes a cluster with its keys under --dir if there is none, starts a process for each replica and a gateway, and prints how to mount the file system, then the line "ready" once it answers calls. Ctrl-C or SIGTERM stops all of them; the data are there at the next start (unless durability is memory).

Each replica's directory DIR/replica-I holds its key, its data, its log and, while it runs, its pid. If a replica stops, the others go on, and a message says how to restart it.`
}

// startTimeout is how long a starting cluster may take to answer its first call, or to load more of a large state.
const startTimeout = 2 * time.Minute

// stopGrace is the time that processes have to shut down.
const stopGrace = 10 * time.Second

func (c upCmd) Run(p *process) error {
	host, _, err := net.SplitHostPort(c.NFS)
	if err != nil {
		return exit.With(exit.Usage, fmt.Errorf("--nfs %q: want HOST:PORT, such as 127.0.0.1:12049: %w", c.NFS, err))
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return exit.With(exit.Usage, fmt.Errorf("--nfs %q: the replicas listen on HOST too and must reach each other there: give a specific address, such as 127.0.0.1", c.NFS))
	}
	if c.Durability != "" {
		if _, err := store.ParseDurability(c.Durability); err != nil {
			return exit.With(exit.Usage, fmt.Errorf("--durability: %w", err))
		}
	}
	if c.Dir, err = filepath.Abs(c.Dir); err != nil { // child processes and printed commands use it
		return fmt.Errorf("finding %s: %w", c.Dir, err)
	}
	release, err := clusterdir.Lock(c.Dir)
	if err != nil {
		return err
	}
	defer release()
	// The probe holds the port until the gateway starts, so a busy port is reported before anything is made or started.
	probe, err := listen.TCP(p.ctx, "NFS (--nfs)", c.NFS)
	if exit.Code(err) == exit.PortBusy {
		if port, none := nextFreePort(p.ctx, host, otherPort); none == nil {
			err = fmt.Errorf("%w. This one is free: --nfs %s", err, net.JoinHostPort(host, strconv.Itoa(port)))
		}
	}
	if err != nil {
		return err
	}
	nfsAddr := probe.Addr().String()
	cluster, err := c.cluster(p, host, nfsAddr)
	if err != nil {
		probe.Close()
		return err
	}
	if err := probe.Close(); err != nil {
		return fmt.Errorf("releasing %s for the gateway: %w", nfsAddr, err)
	}
	if c.Status, err = c.statusAddress(p.ctx, host); err != nil {
		return err
	}
	return c.supervise(p, cluster, nfsAddr)
}

// otherPort is the first port to propose if that of --nfs is taken. It leaves room for the replicas of a cluster at the default port.
const otherPort = 12149

// statusPort is the default port of the status page.
const statusPort = 12080

// statusAddress returns a free address for the status page. If another program takes it before the gateway does, the
// gateway reports that.
func (c upCmd) statusAddress(ctx context.Context, host string) (string, error) {
	if c.Status == "" {
		port, err := nextFreePort(ctx, host, statusPort)
		return net.JoinHostPort(host, strconv.Itoa(port)), err
	}
	probe, err := listen.TCP(ctx, "the status page (--status)", c.Status)
	if err != nil {
		return "", err
	}
	return probe.Addr().String(), probe.Close()
}

func (c upCmd) configPath() string { return filepath.Join(c.Dir, "cluster.toml") }

// supervise starts the processes, waits until the cluster answers, and then until it is told to stop.
func (c upCmd) supervise(p *process, cluster *config.Cluster, nfsAddr string) (err error) {
	lifeline, hold, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("making the processes' lifeline: %w", err)
	}
	defer hold.Close()
	defer lifeline.Close()
	var running []*clusterProcess
	defer func() { stopProcesses(running, stopGrace) }()
	environment := append(goruntime.Environ(cluster.N()+1), sharedMemory(cluster)...)
	start := func(name, dir string, args ...string) error {
		started, err := startProcess(name, dir, lifeline, environment, append(args, "--frontend", c.Frontend, "--read-timeout", c.ReadTimeout.String(), "--log-level", p.level.String())...)
		if err == nil {
			running = append(running, started)
		}
		return err
	}
	for i := range cluster.Replicas {
		if err := start(fmt.Sprintf("replica %d", i), clusterdir.Replica(c.Dir, wire.ReplicaID(i)), "replica", "--config="+c.configPath(), "--id", strconv.Itoa(i)); err != nil {
			return err
		}
	}
	gateway := c.gateway(cluster)
	if gateway == "" { // a new one needs running replicas
		fmt.Fprintf(p.stdout, "The replicas run, but nobody can mount the files: no gateway in %s is left. Add one, then stop this and start it again:\n  %s gateway add gateway --config %s\n",
			c.configPath(), ownName(), terminal.Quote(c.configPath()))
		return c.watch(p, running)
	}
	if err := start("the gateway", gateway, "gateway", "--config="+c.configPath(), "--key="+filepath.Join(gateway, "key"), "--nfs", nfsAddr, "--status", c.Status, "--rpcbind", c.Rpcbind); err != nil {
		return err
	}
	if err := waitReady(p, nfsAddr, running, cluster, startTimeout); err != nil {
		return err
	}
	if err := giveRoot(p.ctx, nfsAddr); err != nil {
		p.log.Warn("the root directory still belongs to root: giving it to this user failed", "err", err)
	}
	awaitFrontEnds(p.ctx, cluster, running[:cluster.N()])
	c.printMap(p, cluster, nfsAddr)
	if err := c.watch(p, running); err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "\nstopped. %s\n", c.comeBack(cluster))
	return nil
}

// gateway returns the directory of the first gateway that the cluster accepts and whose key is here; "" if there is none.
func (c upCmd) gateway(cluster *config.Cluster) string {
	for i := range cluster.Clients {
		home := clusterdir.Client(c.Dir, &cluster.Clients[i])
		if _, err := os.Stat(filepath.Join(home, "key")); err == nil && cluster.Clients[i].IsGateway() {
			return home
		}
	}
	return ""
}

// waitReady returns once the gateway has answered a call. Up to f replicas may end before that, as at any other time. It
// gives up when nothing has changed for the time of the timeout.
func waitReady(p *process, addr string, running []*clusterProcess, cluster *config.Cluster, timeout time.Duration) error {
	ctx, loading := p.ctx, ""
	over := time.NewTimer(timeout)
	defer over.Stop()
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for {
		lastErr := firstCall(ctx, addr)
		if lastErr == nil {
			return nil
		}
		ended := 0
		for _, c := range running {
			if c.Running() == nil {
				continue
			}
			if ended++; ended > cluster.F() || !c.isReplica() {
				return fmt.Errorf("starting the cluster: %s ended (%s); the end of its log %s:\n%s", c.Name, c.How(), c.logPath, c.LastWords(wordsShown))
			}
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return errors.New("starting the cluster: stopped before it was ready")
		case <-over.C:
			before := loading
			if loading = loadingPhases(ctx, cluster); loading == before {
				return fmt.Errorf("starting the cluster: no answer within %v (%w); the processes' logs are beside their data", timeout, lastErr)
			}
			if loading != "" {
				fmt.Fprintf(p.stderr, "bfsd up: the cluster is still loading its files: %s\n", loading)
			}
			over.Reset(timeout)
		}
	}
}

// firstCall mounts the root and reads its attributes, as a kernel would: one operation through the whole group.
func firstCall(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client, err := nfsclient.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer client.Close()
	root, err := client.Mount(ctx, "/")
	if err != nil {
		return err
	}
	_, err = client.GetAttr(ctx, root)
	return err
}

func (c upCmd) printMap(p *process, cluster *config.Cluster, nfsAddr string) {
	fmt.Fprintf(p.stdout, "%d replicas (%d may be faulty), durability %s, data in %s\n", cluster.N(), cluster.F(), cluster.Durability, c.Dir)
	if memory, err := machineMemory(); err == nil {
		if warning := memoryWarning(cluster.Limits.MaxBytes, memory, cluster.N(), cluster.Durability); warning != "" {
			fmt.Fprintf(p.stdout, "  WARNING: %s\n", warning)
		}
	}
	fmt.Fprintf(p.stdout, "  mount (as root):  %s\n", c.mountCommand(nfsAddr, servesStandard(p.ctx, nfsAddr)))
	if uid, _ := user(); uid == 0 {
		fmt.Fprint(p.stdout, rootOwned)
	}
	fmt.Fprintf(p.stdout, "  status page:      http://%s/\n", c.Status)
	fmt.Fprintf(p.stdout, "  status:           %s status --config %s\n", ownName(), terminal.Quote(c.configPath()))
	for _, r := range cluster.Replicas {
		fmt.Fprintf(p.stdout, "  replica %d:        peers %s, NFS %s, status page http://%s/\n", r.ID, r.Peer, r.NFS, r.Status)
	}
	fmt.Fprintf(p.stdout, "  Ctrl-C stops it; unmount first, or programs that use the mount hang. %s\n", c.comeBack(cluster))
	fmt.Fprintln(p.stdout, "ready")
}

// comeBack tells what happens to the files when the cluster stops.
func (c upCmd) comeBack(cluster *config.Cluster) string {
	if cluster.Durability == config.Memory {
		return "The files are lost then (durability memory)."
	}
	return fmt.Sprintf("The files stay in %s; to use them again: %s up --dir %s --nfs %s", c.Dir, ownName(), terminal.Quote(c.Dir), terminal.Quote(c.NFS))
}

// ownName is the name that starts this program from the user's shell, so that printed commands can be copied.
func ownName() string {
	self, err := os.Executable()
	if err != nil {
		return "bfsd"
	}
	if found, err := exec.LookPath("bfsd"); err == nil && sameFile(found, self) {
		return "bfsd"
	}
	return terminal.Quote(self)
}

func sameFile(a, b string) bool {
	first, err1 := os.Stat(a)
	second, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && os.SameFile(first, second)
}

// watch waits until this process is told to stop, and reports processes that end before that. The others go on: the
// group without a replica, or the replicas, which hold the files, without the gateway. It fails when none is left.
func (c upCmd) watch(p *process, running []*clusterProcess) error {
	ended := make(chan *clusterProcess)
	for _, ch := range running {
		go func() {
			<-ch.Ended
			select {
			case ended <- ch:
			case <-p.ctx.Done():
			}
		}()
	}
	for left := len(running) - 1; ; left-- {
		select {
		case <-p.ctx.Done():
			return nil
		case ch := <-ended:
			if left == 0 {
				return fmt.Errorf("%s ended (%s), as all others have; their logs are beside their data in %s", ch.Name, ch.How(), c.Dir)
			}
			fmt.Fprintf(p.stderr, "bfsd up: %s ended (%s); the others go on. Restart it with: %s\n", ch.Name, ch.How(), ch.commandLine())
			if words := ch.LastWords(wordsShown); words != "" {
				fmt.Fprintf(p.stderr, "The end of its log %s:\n%s\n", ch.logPath, words)
			}
		}
	}
}
