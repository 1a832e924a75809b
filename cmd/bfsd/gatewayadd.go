package main

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/replica/config"
)

type gatewayGroup struct {
	Run    gatewayCmd       `cmd:"" default:"withargs" help:"Run the NFS front end alone, on the machine that mounts it."`
	List   gatewayListCmd   `cmd:"" aliases:"show" help:"Print the gateways, backups and operators that the replicas accept."`
	Add    gatewayAddCmd    `cmd:"" help:"Let another machine mount the files of a running cluster."`
	Remove gatewayRemoveCmd `cmd:"" help:"Permanently refuse a gateway, backup or operator."`
}

func (gatewayGroup) Help() string {
	return `bfsd gateway --config FILE --key FILE … runs a gateway. It is short for bfsd gateway run, whose --help lists the flags.`
}

type gatewayAddCmd struct {
	operatorFlags
	Name     string `arg:"" nonempty:"" help:"Its name, such as that of its machine."`
	Backup   bool   `xor:"role" help:"Make a client for backups (bfsd export) instead of a gateway."`
	Operator bool   `xor:"role" help:"Make an operator instead of a gateway."`
	Seal     string `type:"path" placeholder:"FILE" help:"Encrypt the new key file with the passphrase in this file's first line (default: as the old keys are, with that of --passphrase-file)."`
}

func (gatewayAddCmd) Help() string {
	return `Makes a key, and registers it with the replicas. The command needs an operator's key. No restart is needed, nor a new cluster.toml on the replicas. The gateway may use the exports that are open to all other gateways; bfsd export-policy changes that. Then install the gateway with bfsd deploy NAME=HOST. Or copy the two files that the command names to the new machine, and start bfsd gateway there.`
}

func (c gatewayAddCmd) Run(p *process) error {
	passphrase, err := clusterdir.ReadPassphrase(c.Seal)
	if err != nil {
		return err
	}
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	added, home, err := o.AddClient(config.Client{Name: c.Name, Backup: c.Backup, Operator: c.Operator}, passphrase)
	if err != nil {
		return err
	}
	c.explain(p, o.Cluster, added, home)
	return nil
}

func (c gatewayAddCmd) explain(p *process, cluster *config.Cluster, g *config.Client, home string) {
	fmt.Fprintf(p.stdout, "the replicas accept client %d, %s.\n\n", g.ID, g.Name)
	if onlyHere(cluster) {
		fmt.Fprintln(p.stdout, "WARNING: it can reach the replicas from this machine alone, because their addresses are on loopback. To share the files between\n"+
			"machines, move the replicas to four of them: bfsd member move.")
		fmt.Fprintln(p.stdout)
	}
	fmt.Fprintf(p.stdout, "1. Copy %s and %s to a directory on its machine.\n2. Run there, in that directory:\n     ",
		terminal.Quote(c.Config), terminal.Quote(filepath.Join(home, "key")))
	key := "key" + openingFlag(filepath.Join(home, "key"))
	switch {
	case g.Backup:
		fmt.Fprintf(p.stdout, "bfsd export --config cluster.toml --key %s --output FILE\n", key)
	case g.Operator:
		fmt.Fprintf(p.stdout, "bfsd export-policy show --config cluster.toml --key %s\n", key)
	default:
		fmt.Fprintf(p.stdout, "bfsd gateway --config cluster.toml --key %s\n", key)
	}
	fmt.Fprintf(p.stdout, "3. Delete %s here, unless it is used here: only %s needs its key.\n", terminal.Quote(home), g.Name)
	deploy := deployCommand(c.Config, g.Name+"=HOST")
	if g.Backup {
		offerDeploy(p, cluster, "\nOr make it a mirror, as a service", deploy)
	} else if !g.Operator {
		offerDeploy(p, cluster, "\nOr make it a service, mounted at /mnt/bfsd", deploy)
	}
}

// onlyHere reports whether only this machine reaches the replicas, as in a cluster of bfsd up.
func onlyHere(cluster *config.Cluster) bool {
	return !slices.ContainsFunc(cluster.Replicas, func(r config.Replica) bool {
		host, _, err := net.SplitHostPort(r.Peer)
		return err != nil || !listen.IsLoopback(host)
	})
}

// openingFlag is the flag that commands need to use a key file; "" if it is not sealed.
func openingFlag(key string) string {
	if clusterdir.Sealed(key) {
		return " --passphrase-file FILE"
	}
	return ""
}

type gatewayRemoveCmd struct {
	operatorFlags
	Member string `arg:"" nonempty:"" help:"Its id or name in a [[client]] entry of cluster.toml."`
}

func (gatewayRemoveCmd) Help() string {
	return `The replicas refuse the client from the next operation on, whatever cluster.toml says, and never reuse its number. No restart is needed.`
}

func (c gatewayRemoveCmd) operate(p *process, o *operator.Operator) error {
	removed, err := o.RemoveClient(c.Member)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "the replicas refuse client %d, %s\n", removed.ID, removed.Name)
	if !slices.ContainsFunc(o.Cluster.Clients, func(g config.Client) bool { return g.IsGateway() }) {
		fmt.Fprintf(p.stdout, "no gateway is left: mounts through one hang until you add another (%s gateway add NAME --config %s)\n", terminal.OwnName(), terminal.Quote(c.Config))
	}
	return nil
}
