package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/clusterdir"
	"bfsd/internal/exit"
	"bfsd/internal/exports"
	"bfsd/internal/fsservice"
	"bfsd/internal/parse"
	"bfsd/internal/terminal"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type initCmd struct {
	Replace       *uint32 `placeholder:"I" xor:"replace" help:"Instead of making a cluster, give replica I of the one in DIR a new key, for the machine that replaces a dead one (with --hosts HOST if its address differs), and print the next steps."`
	ReplaceClient *uint32 `placeholder:"ID" xor:"replace" help:"Instead of making a cluster, give client ID (a gateway, backup or operator) of the one in DIR a new key, and print the next steps."`
	Seal          string  `type:"path" placeholder:"FILE" help:"Seal only the keys of operators and backups, with the passphrase in this file's first line: replicas and gateways then start without one."`
	clusterFlags
	limitFlags
}

// clusterFlags describe a new cluster.
type clusterFlags struct {
	Dir            string        `required:"" placeholder:"DIR" help:"Write the cluster here; DIR must not hold one."`
	Hosts          []string      `placeholder:"HOST" nonempty:"" help:"The replicas' machines, one for each: 4, 7, 10 or 13 names or addresses."`
	Port           int           `default:"12050" help:"Each replica listens for its peers on this port, and serves NFS and its status page on the next two (${default}). Replicas that share a host get the ports after those."`
	Listen         string        `placeholder:"ADDRESS" help:"Each replica listens on this address of its machine, if others reach it at a different one (NAT, clouds); 0.0.0.0 means all (default: its HOST)."`
	Gateways       []string      `default:"gateway" placeholder:"NAME" help:"Make a gateway key for each of these names (${default})."`
	Backups        []string      `default:"backup" placeholder:"NAME" help:"Make a key for bfsd export, which can read everything, for each of these names (${default})."`
	Operators      []string      `default:"operator" placeholder:"NAME" help:"Make a key for operators, who change exports, settings and keys, for each of these names (${default})."`
	NFSClients     []string      `name:"nfs-clients" placeholder:"NETWORK" help:"Let NFS clients on these networks mount the replicas directly, such as 10.0.0.0/8 (default: none, unless the replicas are on loopback; bfsd export-policy changes it)."`
	Durability     string        `default:"disk" enum:"memory,os,disk" help:"What an acknowledged write survives: memory, os (kill -9 of all), disk (a power cut of all; the default)."`
	RecoveryPeriod time.Duration `placeholder:"TIME" help:"Restart every replica once per period, in turn: see recovery in cluster.toml (default: never)."`
	PassphraseFile string        `type:"path" placeholder:"FILE" help:"Seal all key files with the passphrase in this file's first line; replicas and gateways need it to start."`
}

func (initCmd) Help() string {
	return `Writes DIR/cluster.toml, which is public and the same for all members, and each member's private key: DIR/replica-I/key, DIR/gateway-ID/key, DIR/backup-ID/key, DIR/operator-ID/key. Copy cluster.toml and only its own directory to each machine; then delete the copied directories here, and keep operator-ID and backup-ID. On each machine:

  bfsd replica --config cluster.toml --id I
  bfsd gateway --config cluster.toml --key gateway-100/key --nfs 127.0.0.1:12049
  bfsd export --config cluster.toml --key backup-101/key --output FILE`
}

func (c initCmd) Run(p *process) error {
	passphrase, err := clusterdir.ReadPassphrase(c.PassphraseFile)
	if err != nil {
		return err
	}
	personal := passphrase
	if c.Seal != "" {
		if personal, err = clusterdir.ReadPassphrase(c.Seal); err != nil {
			return err
		}
	}
	if c.Replace != nil {
		return replacement{dir: c.Dir, id: *c.Replace, hosts: c.Hosts, passphrase: passphrase}.make(p)
	}
	if c.ReplaceClient != nil {
		return clientReplacement{dir: c.Dir, id: wire.ClientID(*c.ReplaceClient), passphrase: passphrase, personal: personal}.make(p)
	}
	if err := c.check(); err != nil {
		return err
	}
	cluster, ids, err := config.Generate(c.options(c.limits(c.mostOnOneHost(), c.Dir, config.Durability(c.Durability))))
	if err != nil {
		return err
	}
	err = clusterdir.WriteSealed(c.Dir, cluster, ids, func(who wire.Principal) []byte {
		if slices.ContainsFunc(cluster.Clients, func(g config.Client) bool { return who == gatewayPrincipal(g.ID) && (g.Backup || g.Operator) }) {
			return personal
		}
		return passphrase
	}, nil)
	if err != nil {
		return err
	}
	c.printMembers(p, cluster)
	fmt.Fprintf(p.stdout, "  %s\n", firstScheduleText)
	return nil
}

// check rejects flags that describe no valid cluster, and drops the spaces around names.
func (c *clusterFlags) check() error {
	path := filepath.Join(c.Dir, "cluster.toml")
	if _, err := os.Stat(path); err == nil {
		return fmt.Errorf("%s exists; its keys and data would be lost: choose another --dir", path)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("looking for a cluster in %s: %w", c.Dir, err)
	}
	if !slices.Contains(groupSizes, len(c.Hosts)) {
		return exit.With(exit.Usage, fmt.Errorf("--hosts names %d machines: want 3f+1 of them, one of %v, to tolerate f faulty ones", len(c.Hosts), groupSizes))
	}
	if err := checkHosts(c.Hosts, "--port sets the replicas' ports"); err != nil {
		return err
	}
	if last := c.Port + 3*c.mostOnOneHost() - 1; c.Port < 1 || last > 65535 {
		return exit.With(exit.Usage, fmt.Errorf("--port %d: the replicas would use the ports %d to %d of a machine, but there are only 1 to 65535", c.Port, c.Port, last))
	}
	if c.RecoveryPeriod > 0 && c.RecoveryPeriod < time.Second {
		return exit.With(exit.Usage, fmt.Errorf("--recovery-period %v would mean never, as only whole seconds count: write a time such as 10m or 1d", c.RecoveryPeriod))
	}
	for _, names := range [][]string{c.Gateways, c.Backups, c.Operators} {
		for i, text := range names {
			name, err := parse.Name(text)
			if err != nil {
				return fmt.Errorf("--gateways, --backups or --operators: %w", err)
			}
			names[i] = name
		}
	}
	return nil
}

// checkHosts refuses what is no name or address of a machine. It would become a part of addresses at which nobody answers.
func checkHosts(hosts []string, ports string) error {
	for _, host := range hosts {
		bare := bareHost(host)
		if _, err := netip.ParseAddr(bare); err != nil && (bare == "" || strings.ContainsAny(bare, ":/@ ")) {
			return exit.With(exit.Usage, fmt.Errorf("--hosts %q: want only the name or address of a machine; %s", host, ports))
		}
	}
	return nil
}

func (c clusterFlags) options(limits config.Limits) config.Options {
	replicas := c.addresses()
	return config.Options{
		Replicas: replicas, Exports: exports.Initial(replicas, c.Gateways, c.NFSClients), Gateways: c.Gateways, Backups: c.Backups, Operators: c.Operators, Durability: config.Durability(c.Durability), Limits: limits, Rules: uint32(fsstate.RulesNewest),
		Recovery: config.Recovery{PeriodS: int(c.RecoveryPeriod / time.Second)},
	}
}

// mostOnOneHost is the greatest number of replicas on one machine.
func (c clusterFlags) mostOnOneHost() (most int) {
	on := map[string]int{}
	for _, host := range c.Hosts {
		host = bareHost(host)
		on[host]++
		most = max(most, on[host])
	}
	return most
}

// printMembers prints how to start the new cluster.
func (c clusterFlags) printMembers(p *process, cluster *config.Cluster) {
	fmt.Fprintf(p.stdout, "%s: %d replicas (%d may be faulty), durability %s\n", filepath.Join(c.Dir, "cluster.toml"), cluster.N(), cluster.F(), cluster.Durability)
	size, most := cluster.Limits.MaxBytes, c.mostOnOneHost()
	fmt.Fprintf(p.stdout, "  %s for files (--max-bytes); when full, each machine needs %s, and a gateway %s of memory\n", terminal.Size(size), needsOf(cluster, size, most), terminal.Size(gatewayMemory))
	if most > 1 && !onlyHere(cluster) {
		fmt.Fprintf(p.stdout, "  WARNING: %d replicas share a machine in --hosts, and fail together: give each its own\n", most)
	}
	// Each command works as printed, here and wherever its files are copied to the same paths.
	file := terminal.Quote(filepath.Join(c.Dir, "cluster.toml"))
	if onlyHere(cluster) && c.PassphraseFile == "" {
		fmt.Fprintf(p.stdout, "  %s up --dir %s runs the whole cluster on this machine. Or start each member:\n", ownName(), terminal.Quote(c.Dir))
	}
	for _, r := range cluster.Replicas {
		home := clusterdir.Replica(c.Dir, r.ID)
		fmt.Fprintf(p.stdout, "  on %-20s bfsd replica --config %s --id %d%s   with the directory %s\n", r.Peer, file, r.ID, openingFlag(filepath.Join(home, "key")), terminal.Quote(home))
	}
	for i := range cluster.Clients {
		g := &cluster.Clients[i]
		key := filepath.Join(clusterdir.Client(c.Dir, g), "key")
		key = terminal.Quote(key) + openingFlag(key)
		switch {
		case g.Backup:
			fmt.Fprintf(p.stdout, "  backups %-15s bfsd export --config %s --key %s --output FILE\n", g.Name, file, key)
		case g.Operator:
			fmt.Fprintf(p.stdout, "  operator %-14s bfsd export-policy show --config %s --key %s\n", g.Name, file, key)
		default:
			fmt.Fprintf(p.stdout, "  gateway %-15s bfsd gateway --config %s --key %s --nfs HOST:PORT\n", g.Name, file, key)
		}
	}
	if len(cluster.Exports) > 0 && len(c.NFSClients) == 0 {
		fmt.Fprintln(p.stdout, "  Only the gateways can use the files. The replicas' own NFS addresses need no key: bfsd export-policy lets clients mount them.")
	}
}

// addresses gives every replica three consecutive ports, after those of earlier replicas on the same host.
func (c clusterFlags) addresses() []config.Addresses {
	next := map[string]int{}
	addrs := make([]config.Addresses, len(c.Hosts))
	for i, host := range c.Hosts {
		host = bareHost(host)
		port := c.Port + next[host]
		next[host] += 3
		at := func(offset int) string { return net.JoinHostPort(host, strconv.Itoa(port+offset)) }
		addrs[i] = config.Addresses{Peer: at(0), NFS: at(1), Status: at(2), Listen: c.Listen}
	}
	return addrs
}

// bareHost removes the spaces around a host in a list, and the brackets of an IPv6 address.
func bareHost(host string) string {
	return strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(host), "["), "]")
}

type limitFlags struct {
	MaxBytes parse.Bytes `placeholder:"BYTES" help:"The file system's size, such as 100GiB. A replica needs 1.2 GiB of memory, and is fastest if all files fit into it (default: what half of this machine's free disk space has room for; at least, and without a disk, 4 GiB or what fits into memory)."`
	MaxFiles uint64      `default:"${maxfiles}" placeholder:"N" help:"The most files, directories and links it holds (4,000,000)."`
}

// defaultFiles is the default of --max-files.
const defaultFiles = 4_000_000

// limits are the limits of a file system if this machine runs so many replicas, with their stores below dir.
func (l limitFlags) limits(replicas int, dir string, d config.Durability) config.Limits {
	limits := config.DefaultLimits()
	limits.MaxBytes, limits.MaxInodes = uint64(l.MaxBytes), l.MaxFiles
	switch {
	case limits.MaxBytes != 0:
	case d == config.Memory:
		limits.MaxBytes = sizeHere(replicas)
	default: // on a small disk the replicas vote for a lower limit, which rises when space is freed
		limits.MaxBytes = max(sizeOnDisk(dir, replicas), sizeHere(replicas))
	}
	return limits
}

// fileSystem configures a new file system, which no earlier release can have to read.
func fileSystem(seed [32]byte, l config.Limits) fsstate.Config {
	duplicates := l.Duplicates
	if duplicates == 0 {
		duplicates = -1 // none; 0 would mean the default
	}
	return fsstate.Config{Seed: seed, MaxBytes: l.MaxBytes, MaxInodes: l.MaxInodes, Duplicates: duplicates, Rules: fsstate.RulesNewest}
}

// clusterFileSystem configures the first file system of a cluster. Replicas may replay their log from there, so it is the same in
// every release.
func clusterFileSystem(cluster *config.Cluster) fsstate.Config {
	c := fileSystem(cluster.Seed, cluster.Limits)
	c.Rules = fsstate.Rules(cluster.Rules)
	if c.Rules.KnowSnapshots() {
		c.Schedule = firstSchedule
	}
	c.Exports = exports.State(cluster, cluster.Exports)
	fsservice.Configure(cluster, &c)
	return c
}
