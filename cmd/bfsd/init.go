package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/parse"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/cluster/sizing"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type initCmd struct {
	Replace       *uint32 `placeholder:"I" xor:"replace" help:"Only give replica I of the cluster in DIR a new key, for the machine that replaces a dead one (with --hosts HOST if its address differs)."`
	ReplaceClient *uint32 `placeholder:"ID" xor:"replace" help:"Only give client ID of the cluster in DIR a new key. If the cluster has an operator, use bfsd key replace instead."`
	NoEncrypt     bool    `help:"With --replace or --replace-client: write the new key in clear text, although the old one is encrypted."`
	yesFlag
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
	Backups        []string      `default:"backup" placeholder:"NAME" help:"Make a backup key, which can read everything, for each of these names (${default})."`
	Operators      []string      `default:"operator" placeholder:"NAME" help:"Make a key for operators, who change exports, settings and keys, for each of these names (${default})."`
	NFSClients     []string      `name:"nfs-clients" placeholder:"NETWORK" help:"Let NFS clients on these networks mount the replicas directly, such as 10.0.0.0/8 (default: none; bfsd export-policy changes it)."`
	Squash         string        `enum:"none,root,all," default:"" placeholder:"none|root|all" help:"Which users of --nfs-clients become nobody (default: root)."`
	Durability     string        `default:"disk" enum:"memory,os,disk" help:"What an acknowledged write survives: memory, os (kill -9 of all), disk (a power cut of all; the default)."`
	RecoveryPeriod time.Duration `placeholder:"TIME" help:"Restart every replica once per period, in turn: see recovery in cluster.toml (default: never)."`
	PassphraseFile string        `type:"path" placeholder:"FILE" help:"Encrypt all key files with the passphrase in this file's first line; replicas and gateways need it to start."`
	Encrypt        string        `name:"encrypt" type:"path" placeholder:"FILE" help:"Encrypt only the keys of operators and backups, with the passphrase in this file's first line: replicas and gateways then start without one."`
}

func (initCmd) Help() string {
	return `Writes DIR/cluster.toml, which is public and the same for all members, and each member's private key: DIR/replica-I/key, DIR/gateway-ID/key, DIR/backup-ID/key, DIR/operator-ID/key. bfsd deploy then starts the members on their machines.

To do that by hand, copy cluster.toml and only its own directory to each machine; then delete the copied directories here, and keep operator-ID and backup-ID. On each machine:

  bfsd replica --config cluster.toml --id I
  bfsd gateway --config cluster.toml --key gateway-100/key --nfs 127.0.0.1:12049
  bfsd backup create --config cluster.toml --key backup-101/key --output FILE

Add --passphrase-file FILE for an encrypted key. The replicas of a restored cluster also need DIR/genesis beside cluster.toml, until they have started.`
}

func (c initCmd) Run(p *process) error {
	if c.NoEncrypt && (c.PassphraseFile != "" || c.Encrypt != "") {
		return exit.With(exit.Usage, errors.New("--no-encrypt contradicts --encrypt and --passphrase-file: leave one out"))
	}
	plan := clusterdir.Plan(c.clusterFlags)
	passphrase, personal, err := plan.Passphrases()
	if err != nil {
		return err
	}
	if c.Replace != nil {
		return c.replaceReplica(p, *c.Replace, passphrase)
	}
	if c.ReplaceClient != nil {
		return c.replaceClient(p, wire.ClientID(*c.ReplaceClient), passphrase, personal)
	}
	if err := plan.Check(); err != nil {
		return err
	}
	if err := plan.CheckNewNames(nil); err != nil {
		return err
	}
	cluster, err := plan.Create(c.limits(plan.MostOnOneHost(), c.Dir, config.Durability(c.Durability)), passphrase, personal)
	if err != nil {
		return err
	}
	c.printMembers(p, cluster)
	fmt.Fprintf(p.stdout, "  %s\n", firstScheduleText)
	offerDeploy(p, cluster, "\nNext, start the replicas as services on their machines", deployCommand(filepath.Join(c.Dir, "cluster.toml")))
	return nil
}

// groupText says how many replicas there are, and how many faulty ones they tolerate.
func groupText(n, f int) string {
	return fmt.Sprintf("%s (%d may be faulty)", terminal.Count(n, "replica"), f)
}

// printMembers describes the new cluster.
func (c clusterFlags) printMembers(p *process, cluster *config.Cluster) {
	fmt.Fprintf(p.stdout, "%s: %s, durability %s\n", terminal.Quote(filepath.Join(c.Dir, "cluster.toml")), groupText(cluster.N(), cluster.F()), cluster.Durability)
	size, most := cluster.Limits.MaxBytes, clusterdir.Plan(c).MostOnOneHost()
	fmt.Fprintf(p.stdout, "  %s for files (--max-bytes); when full, each machine needs %s, and a gateway %s of memory\n", terminal.Size(size), sizing.NeedsOf(cluster, size, most), terminal.Size(sizing.GatewayMemory))
	if most > 1 && !onlyHere(cluster) {
		fmt.Fprintf(p.stdout, "  WARNING: %s share a machine in --hosts, and fail together: give each its own\n", terminal.Count(most, "replica"))
	}
	if !onlyHere(cluster) && slices.ContainsFunc(c.Hosts, listen.IsLoopback) {
		fmt.Fprintln(p.stdout, "  WARNING: --hosts has a loopback address, at which the other machines cannot reach its replica: name that machine as they know it")
	}
	if onlyHere(cluster) {
		c.printStartCommands(p, cluster)
	} else {
		fmt.Fprintln(p.stdout, "  For machines without systemd or ssh, see: bfsd init --help")
	}
	if len(cluster.Exports) > 0 && len(c.NFSClients) == 0 {
		fmt.Fprintln(p.stdout, "  Only the gateways can use the files. Client hosts cannot mount the replicas directly, unless you allow it with bfsd export-policy.")
	}
}

// printStartCommands is for a cluster on loopback, which bfsd deploy cannot install. Each command
// works as printed.
func (c clusterFlags) printStartCommands(p *process, cluster *config.Cluster) {
	file := terminal.Quote(filepath.Join(c.Dir, "cluster.toml"))
	if c.PassphraseFile == "" {
		fmt.Fprintf(p.stdout, "  %s up --dir %s runs the whole cluster on this machine. Or start each member:\n", terminal.OwnName(), terminal.Quote(c.Dir))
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
			fmt.Fprintf(p.stdout, "  backup key %-12s bfsd backup create --config %s --key %s --output FILE\n", g.Name, file, key)
		case g.Operator:
			fmt.Fprintf(p.stdout, "  operator key %-10s bfsd export-policy show --config %s --key %s\n", g.Name, file, key)
		default:
			fmt.Fprintf(p.stdout, "  gateway %-15s bfsd gateway --config %s --key %s --nfs HOST:PORT\n", g.Name, file, key)
		}
	}
}

type limitFlags struct {
	MaxBytes parse.Bytes `placeholder:"SIZE" help:"The file system's size, such as 100GiB. Each replica needs ${memory}, and a disk somewhat larger than this size (default: what fits into half of this machine's free disk space, which bfsd up divides among its replicas, but at least 4 GiB if that fits into memory; with durability memory, never more than that)."`
	MaxFiles uint64      `default:"${maxfiles}" placeholder:"N" help:"The most files, directories and links it holds (4,000,000)."`
}

// defaultFiles is the default of --max-files.
const defaultFiles = 4_000_000

func (l limitFlags) limits(replicas int, dir string, d config.Durability) config.Limits {
	return sizing.Limits(uint64(l.MaxBytes), l.MaxFiles, replicas, dir, d)
}
