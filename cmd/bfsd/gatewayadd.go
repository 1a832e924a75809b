package main

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/replica/config"
)

type gatewayGroup struct {
	Run    gatewayCmd       `cmd:"" default:"withargs" help:"Run a gateway: the NFS server on the client host that mounts it."`
	List   gatewayListCmd   `cmd:"" aliases:"show" help:"Print the gateways, backup keys and operators that the replicas accept."`
	Add    gatewayAddCmd    `cmd:"" help:"Make a gateway key, with which another client host can mount the files."`
	Remove gatewayRemoveCmd `cmd:"" help:"Revoke a gateway's key for good."`
}

func (gatewayGroup) Help() string {
	return `bfsd gateway --config FILE --key FILE … runs a gateway. It is short for bfsd gateway run, whose --help lists the flags.`
}

type gatewayAddCmd struct {
	Name     string `arg:"" nonempty:"" help:"The gateway's name, such as that of its client host."`
	Backup   bool   `xor:"role" hidden:"" help:"The older form of bfsd backup add-key."`
	Operator bool   `xor:"role" hidden:"" help:"The older form of bfsd operator add."`
	newClientFlags
}

func (gatewayAddCmd) Help() string {
	return `Makes a key for the gateway, and registers it with the replicas. The command needs an operator's key. The replicas need neither a restart nor a new cluster.toml. The gateway gets the rights that all other gateways have, but is never bound to a user. The command prints these rights, and bfsd export-policy changes them.

Then install the gateway with bfsd deploy NAME=HOST. Or copy the two files that the command names to the client host, and start bfsd gateway there.`
}

func (c gatewayAddCmd) Run(p *process) error {
	return c.add(p, config.Client{Name: c.Name, Backup: c.Backup, Operator: c.Operator})
}

// newClientFlags belong to the commands that add a gateway, an operator or a backup key.
type newClientFlags struct {
	Seal string `name:"encrypt" aliases:"seal" type:"path" placeholder:"FILE" help:"Encrypt the new key file with the passphrase in this file's first line (default: as the old keys are, with that of --passphrase-file)."`
	operatorFlags
}

func (c newClientFlags) add(p *process, client config.Client) error {
	passphrase, err := clusterdir.ReadPassphrase(c.Seal)
	if err != nil {
		return err
	}
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	added, home, err := o.AddClient(client, passphrase)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "the replicas accept client %d, %s.\n\n", added.ID, added.Name)
	if added.IsGateway() {
		usable, closed, err := o.Rights(added.ID)
		if err != nil {
			return fmt.Errorf("reading its rights, which the same command prints when you repeat it: %w", err)
		}
		c.printRights(p, usable, closed)
	}
	c.explain(p, o.Cluster, added, home)
	return nil
}

// printRights says what a new gateway may do.
func (c newClientFlags) printRights(p *process, usable []config.Export, closed []string) {
	if len(usable) == 0 {
		fmt.Fprintln(p.stdout, "It has no rights yet, so nobody can mount it.")
	}
	for _, e := range usable {
		fmt.Fprintf(p.stdout, "It may %s.\n", describeRights(&e))
	}
	for _, dir := range closed {
		fmt.Fprintf(p.stdout, "It may not use %s.\n", shownPath(dir))
	}
	if len(usable) == 0 || len(closed) > 0 {
		file := terminal.Quote(c.Config)
		fmt.Fprintf(p.stdout, "To give it rights, save the export policy, add the gateway to front_ends, and set the policy again:\n"+
			"  %[1]s export-policy show --config %[2]s > policy.toml\n  %[1]s export-policy set --config %[2]s policy.toml\n", terminal.OwnName(), file)
	}
	fmt.Fprintln(p.stdout)
}

// describeRights completes "It may" for an entry. A squashing entry must have both anonymous ids.
func describeRights(e *config.Export) string {
	verb, users := "read and change", "as any user, also as root"
	if e.ReadOnly {
		verb = "read"
	}
	switch e.Squash {
	case config.SquashRoot:
		users = fmt.Sprintf("as any user; root acts as user %d and group %d", *e.AnonUID, *e.AnonGID)
	case config.SquashAll:
		users = fmt.Sprintf("as user %d and group %d", *e.AnonUID, *e.AnonGID)
	}
	hosts := ""
	if len(e.Machines) > 0 {
		hosts = " for the client hosts " + strings.Join(e.Machines, ", ")
	}
	return fmt.Sprintf("%s %s%s, %s", verb, shownPath(e.Path), hosts, users)
}

func (c newClientFlags) explain(p *process, cluster *config.Cluster, g *config.Client, home string) {
	if onlyHere(cluster) {
		fmt.Fprintln(p.stdout, "WARNING: it can reach the replicas from this machine alone, because their addresses are on loopback. To share the files between\n"+
			"machines, move the replicas to four of them: bfsd member move.")
		fmt.Fprintln(p.stdout)
	}
	deploy := deployCommand(c.Config, g.Name+"=HOST")
	if g.IsGateway() && !onlyHere(cluster) {
		fmt.Fprintf(p.stdout, "Next, make it a service, mounted at /mnt/bfsd: %s\n\nOr, to use the key without that service:\n", deploy)
	}
	fmt.Fprintf(p.stdout, "1. Copy %s and %s to a directory on its machine.\n2. Run there, in that directory:\n     ",
		terminal.Quote(c.Config), terminal.Quote(filepath.Join(home, "key")))
	key := "key" + openingFlag(filepath.Join(home, "key"))
	switch {
	case g.Backup:
		fmt.Fprintf(p.stdout, "bfsd backup create --config cluster.toml --key %s --output FILE\n", key)
	case g.Operator:
		fmt.Fprintf(p.stdout, "bfsd operator list --config cluster.toml --key %s\n", key)
		fmt.Fprintf(p.stdout, "   Commands need no --key there if it is in the subdirectory %s, and no other operator's key is beside it.\n", filepath.Base(home))
	default:
		fmt.Fprintf(p.stdout, "bfsd gateway --config cluster.toml --key %s\n", key)
		fmt.Fprintln(p.stdout, "   Or give the two files to a Go program, which then takes the gateway's place.")
	}
	fmt.Fprintf(p.stdout, "3. Delete %s here, unless it is used here: only %s needs its key.\n", terminal.Quote(home), g.Name)
	if g.Backup {
		offerDeploy(p, cluster, "\nOr make it a mirror, as a service", deploy)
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
