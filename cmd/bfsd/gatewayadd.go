package main

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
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
	Name string `arg:"" nonempty:"" help:"The gateway's name, such as that of its client host."`

	Exports  []string `name:"export" sep:"none" nonempty:"" placeholder:"PATH" help:"A directory that its host may use. Repeat the flag for others."`
	Like     string   `nonempty:"" placeholder:"GATEWAY" help:"Give it the directories and client hosts of this gateway."`
	ReadOnly bool     `help:"It may change nothing."`
	squashFlag
	newClientFlags
}

func (gatewayAddCmd) Help() string {
	return `Registers the new key with the replicas, which need no restart. The command needs an operator's key.

If one directory is exported, the gateway's own host may use it. With several, it gets only what --export or --like names, and the entries without front_ends. It is never bound to a user. The command prints these rights, and bfsd export-policy changes them.

Then install the gateway with bfsd deploy NAME=HOST, or copy the two files that the command names to the client host, and start bfsd gateway there.`
}

func (c gatewayAddCmd) Run(p *process) error {
	grant := operator.Grant{Like: c.Like, ReadOnly: c.ReadOnly, Squash: c.Squash}
	for _, text := range c.Exports {
		dir, err := clusterPath(text)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		grant.Dirs = append(grant.Dirs, dir)
	}
	return c.addGranted(p, config.Client{Name: c.Name}, grant)
}

// newClientFlags belong to the commands that add a gateway, an operator or a backup key.
type newClientFlags struct {
	Encrypt   string `name:"encrypt" type:"path" placeholder:"FILE" xor:"encrypt" help:"Encrypt the new key file with the passphrase in this file's first line (default: as the old keys are, with that of --passphrase-file)."`
	NoEncrypt bool   `xor:"encrypt" help:"Write new keys in clear text, although the old ones are encrypted."`
	signingFlags
}

func (c newClientFlags) add(p *process, client config.Client) error {
	return c.addGranted(p, client, operator.Grant{})
}

func (c newClientFlags) addGranted(p *process, client config.Client, grant operator.Grant) error {
	passphrase, err := clusterdir.ReadNewPassphrase(c.Encrypt)
	if err != nil {
		return err
	}
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	passphrase, err = o.NewPassphrase(&client, passphrase, c.NoEncrypt)
	if err != nil {
		return err
	}
	added, home, err := o.AddGranted(client, passphrase, grant)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "the replicas accept client %d, %s.\n\n", added.ID, added.Name)
	if added.IsGateway() {
		usable, closed, err := o.Rights(added.ID)
		if err != nil {
			return fmt.Errorf("reading its rights, which the same command prints when you repeat it: %w", err)
		}
		c.printRights(p, added.Name, usable, closed)
	}
	c.explain(p, o.Cluster, added, home)
	return nil
}

// printRights says what a new gateway may do.
func (c newClientFlags) printRights(p *process, name string, usable []config.Export, closed []string) {
	if len(usable) == 0 {
		fmt.Fprintln(p.stdout, "It has no rights yet, so nobody can mount it.")
	}
	for _, e := range usable {
		fmt.Fprintf(p.stdout, "It may %s.\n", describeRights(&e))
	}
	for _, dir := range closed {
		fmt.Fprintf(p.stdout, "It may not use %s.\n", terminal.Quote(dir))
	}
	if len(usable) == 0 || len(closed) > 0 {
		fmt.Fprintf(p.stdout, "To give it a directory:\n  %s export-policy allow --config %s --front-end %s --export PATH\n", terminal.OwnName(), terminal.Quote(c.Config), terminal.Quote(name))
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
	return fmt.Sprintf("%s %s%s, %s", verb, terminal.Quote(e.Path), hosts, users)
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
		fmt.Fprintf(p.stdout, "   Commands need no --key there if it is in the subdirectory %s, and no other operator's key is beside it.\n", terminal.Quote(filepath.Base(home)))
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

// openingFlag is the flag that commands need to use a key file; "" if it is not encrypted.
func openingFlag(key string) string {
	if clusterdir.IsEncrypted(key) {
		return " --passphrase-file FILE"
	}
	return ""
}
