package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"bfsd/fsstate"
	"bfsd/internal/clusterdir"
	"bfsd/internal/exit"
	"bfsd/internal/listen"
	"bfsd/internal/terminal"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

func replicaPrincipal(id wire.ReplicaID) wire.Principal {
	return wire.Principal{Role: wire.RoleReplica, ID: uint32(id)}
}

func gatewayPrincipal(id wire.ClientID) wire.Principal {
	return wire.Principal{Role: wire.RoleClient, ID: uint32(id)}
}

// groupSizes are the tested group sizes: f = 1 to 4.
var groupSizes = []int{4, 7, 10, 13}

// portSearch bounds the search for free ports.
const portSearch = 2000

// freeAddresses finds three free ports on host for each of n replicas, from port upwards. If another program takes one
// before the replica listens, the replica reports it.
func freeAddresses(ctx context.Context, host string, port, n int) ([]config.Addresses, error) {
	addrs := make([]config.Addresses, n)
	for i := range addrs {
		for _, a := range []*string{&addrs[i].Peer, &addrs[i].NFS, &addrs[i].Status} {
			free, err := nextFreePort(ctx, host, port)
			if err != nil {
				return nil, err
			}
			*a = net.JoinHostPort(host, strconv.Itoa(free))
			port = free + 1
		}
	}
	return addrs, nil
}

// nextFreePort finds a free port on host, from port upwards.
func nextFreePort(ctx context.Context, host string, port int) (int, error) {
	for limit := port + portSearch; port < min(limit, 65536); port++ {
		l, err := listen.TCP(ctx, "a part of the cluster", net.JoinHostPort(host, strconv.Itoa(port)))
		if err == nil {
			return port, l.Close()
		}
		if exit.Code(err) != exit.PortBusy {
			return 0, err
		}
	}
	return 0, exit.With(exit.PortBusy, fmt.Errorf("finding free ports on %s: none among the %d below %d", host, portSearch, port))
}

// cluster loads the cluster for bfsd up, or creates it.
func (c upCmd) cluster(p *process, host, nfsAddr string) (*config.Cluster, error) {
	_, portText, err := net.SplitHostPort(nfsAddr)
	if err != nil {
		return nil, fmt.Errorf("the NFS address %q: %w", nfsAddr, err)
	}
	port, err := strconv.Atoi(portText)
	if err != nil {
		return nil, fmt.Errorf("the NFS address %q: %w", nfsAddr, err)
	}
	cluster, err := config.Load(c.configPath())
	if errors.Is(err, fs.ErrNotExist) {
		return c.newCluster(p, host, port)
	}
	if err != nil {
		return nil, err
	}
	return cluster, c.adapt(p, cluster, host, port)
}

func (c upCmd) newCluster(p *process, host string, port int) (*config.Cluster, error) {
	n := c.Replicas
	if n == 0 {
		n = 4
	}
	if !slices.Contains(groupSizes, n) { // checked before the search for ports, so that a huge N fails at once
		return nil, exit.With(exit.Usage, fmt.Errorf("--replicas %d: want 3f+1 of them, one of %v, to tolerate f faulty ones", n, groupSizes))
	}
	addrs, err := freeAddresses(p.ctx, host, port+1, n)
	if err != nil {
		return nil, err
	}
	cluster, ids, err := config.Generate(config.Options{Replicas: addrs, Gateways: []string{"gateway"}, Backups: []string{"backup"}, Operators: []string{"operator"}, Durability: config.Durability(c.Durability), Limits: c.limits(n, c.Dir, config.Durability(c.Durability)), Rules: uint32(fsstate.RulesNewest)})
	if err != nil {
		return nil, err
	}
	if cluster.Durability != config.Memory {
		cluster.Tunables.CheckpointInterval = checkpointInterval(&cluster.Tunables, c.Dir, n)
	}
	if err := clusterdir.Write(c.Dir, cluster, ids, nil, nil); err != nil {
		return nil, err
	}
	c.announceNew(p)
	fmt.Fprintln(p.stdout, firstScheduleText)
	return cluster, nil
}

// announceNew says that the files are new, for users who expect to see those of another directory.
func (c upCmd) announceNew(p *process) {
	fmt.Fprintf(p.stdout, "There was no cluster in %s: a new, empty one has been made there.\n", c.Dir)
	beside, _ := filepath.Glob(filepath.Join(filepath.Dir(c.Dir), "*", "cluster.toml")) // none if the path itself is no pattern, such as [a
	usual, _ := filepath.Glob("bfsd-data/cluster.toml")
	if _, err := os.Stat("cluster.toml"); err == nil { // the user is in the directory of a cluster
		usual = append(usual, "cluster.toml")
	}
	told := []string{c.Dir}
	for _, path := range append(usual, beside...) {
		dir, err := filepath.Abs(filepath.Dir(path))
		if err == nil && clusterdir.OfUp(dir) && !slices.Contains(told, dir) {
			fmt.Fprintf(p.stdout, "  Another one is in %s: %s up --dir %s\n", dir, ownName(), terminal.Quote(dir))
			told = append(told, dir)
		}
	}
}

// adapt fits an existing cluster to this command line. All of it runs on this machine, so its addresses and durability
// may change between starts; the number of replicas may not.
func (c upCmd) adapt(p *process, cluster *config.Cluster, host string, port int) error {
	if c.Replicas != 0 && c.Replicas != cluster.N() {
		return exit.With(exit.Usage, fmt.Errorf(
			"--replicas %d: %s holds a cluster of %d; leave --replicas out to run it, or choose another --dir for a new one", c.Replicas, c.Dir, cluster.N()))
	}
	for _, r := range cluster.Replicas {
		if dir := clusterdir.Replica(c.Dir, r.ID); clusterdir.InUse(dir) {
			return fmt.Errorf("replica %d is running already (its pid is in %s); stop it first", r.ID, filepath.Join(dir, "pid"))
		}
	}
	c.explainSize(p, cluster)
	changed, err := c.adaptDurability(cluster)
	if err != nil {
		return err
	}
	if !addressesUsable(p.ctx, cluster, host) {
		addrs, err := freeAddresses(p.ctx, host, port+1, cluster.N())
		if err != nil {
			return err
		}
		for i, a := range addrs {
			r := &cluster.Replicas[i]
			r.Peer, r.NFS, r.Status = a.Peer, a.NFS, a.Status
		}
		p.log.Warn("the replicas got new addresses: those in cluster.toml are taken or on another host", "dir", c.Dir, "host", host)
		changed = true
	}
	if !changed {
		return nil
	}
	return cluster.Save(c.configPath())
}

// explainSize says that flags do not change the size of an existing file system, which belongs to the replicated state.
func (c upCmd) explainSize(p *process, cluster *config.Cluster) {
	var flags string
	if size := uint64(c.MaxBytes); size != 0 && size != cluster.Limits.MaxBytes {
		flags += fmt.Sprintf(" --max-bytes %d", size)
	}
	if c.MaxFiles != defaultFiles && c.MaxFiles != 0 && c.MaxFiles != cluster.Limits.MaxInodes {
		flags += fmt.Sprintf(" --max-files %d", c.MaxFiles)
	}
	if flags != "" {
		fmt.Fprintf(p.stderr, "bfsd up: the file system in %s exists and keeps its size. To change that, once it is ready: %s resize --config %s%s\n",
			c.Dir, ownName(), terminal.Quote(c.configPath()), flags)
	}
}

// adaptDurability applies the requested durability. A start in memory makes a new file system, so it needs new handles
// and a new write verifier: clients with old handles must get errors, not other files.
func (c upCmd) adaptDurability(cluster *config.Cluster) (changed bool, err error) {
	before := cluster.Durability
	if c.Durability != "" {
		cluster.Durability = config.Durability(c.Durability)
	}
	if before != config.Memory && cluster.Durability != config.Memory {
		return cluster.Durability != before, nil
	}
	if before != config.Memory {
		return false, exit.With(exit.Usage, fmt.Errorf(
			"--durability memory: %s holds files that are kept on disk (durability %s), which a cluster in memory would not load; choose another --dir", c.Dir, before))
	}
	rand.Read(cluster.Seed[:])
	return true, nil
}

func addressesUsable(ctx context.Context, cluster *config.Cluster, host string) bool {
	for _, r := range cluster.Replicas {
		for _, addr := range []string{r.Peer, r.NFS, r.Status} {
			if h, _, err := net.SplitHostPort(addr); err != nil || h != host {
				return false
			}
			l, err := listen.TCP(ctx, "a replica", addr)
			if err != nil {
				return false
			}
			l.Close()
		}
	}
	return true
}
