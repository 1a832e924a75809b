package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"bfsd/internal/admin/operator"
	"bfsd/internal/admin/rollout"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

type rescueCmd struct {
	Begin  rescueBeginCmd  `cmd:"" help:"Make a new operator's directory, if the keys of all operators are lost or stolen."`
	Finish rescueFinishCmd `cmd:"" help:"Complete its cluster.toml from the replicas, and list everybody who has access."`
}

type rescueBeginCmd struct {
	Copies    []string `arg:"" optional:"" name:"copy" nonempty:"" help:"Each replica's cluster.toml, as NAME.toml. If the replicas have ever changed, also save each one's chain-* as NAME.chain."`
	Dir       string   `required:"" placeholder:"DIR" nonempty:"" help:"Write cluster.toml and the new key here."`
	Hosts     []string `placeholder:"HOST" nonempty:"" help:"Fetch the copies from these replicas' machines through ssh, into DIR."`
	User      string   `name:"ssh-user" placeholder:"NAME" nonempty:"" help:"Log in there as this user (default: as ssh is configured)."`
	Encrypt   string   `name:"encrypt" type:"path" placeholder:"FILE" xor:"encrypt" help:"Encrypt the new key file with the passphrase in this file's first line."`
	NoEncrypt bool     `xor:"encrypt" help:"Write the new key in clear text, although the old one beside a copy is encrypted."`
}

func (rescueBeginCmd) Help() string {
	return `A replica may lie, so two of four copies (three of seven) must be equal; a single copy is trusted. The cluster changes only when its replicas restart with the new file, within a day. All other operators then lose their access. See docs/recovery.md#the-operators-key-is-lost.`
}

func (c rescueBeginCmd) Run(p *process) error {
	if (len(c.Copies) == 0) == (len(c.Hosts) == 0) {
		return exit.With(exit.Usage, errors.New("name either the replicas' machines, with --hosts, or copies of their cluster.toml"))
	}
	passphrase, err := clusterdir.ReadNewPassphrase(c.Encrypt)
	if err != nil {
		return err
	}
	if passphrase == nil && !c.NoEncrypt {
		if err := clusterdir.KeepEncrypted("--encrypt", operatorKeysBeside(c.Copies)...); err != nil {
			return err
		}
	}
	if len(c.Hosts) > 0 {
		if c.Copies, err = rollout.FetchCopies(p.ctx, c.Dir, c.User, c.Hosts); err != nil {
			return err
		}
	}
	cluster, err := operator.BeginRescue(p.ctx, c.Dir, c.Copies, passphrase, p.tell)
	if err != nil {
		return err
	}
	path := terminal.Quote(filepath.Join(c.Dir, "cluster.toml"))
	fmt.Fprintf(p.stdout, "%s has a new operator, whose key is beside it.\n\n1. Within a day, and one at a time, restart these with that file:\n", path)
	for _, r := range cluster.Replicas {
		fmt.Fprintf(p.stdout, "     replica %d at %s\n", r.ID, terminal.Printable(r.Peer))
	}
	deploy := deployCommand(filepath.Join(c.Dir, "cluster.toml"))
	if c.User != "" {
		deploy += " --ssh-user " + terminal.Quote(c.User)
	}
	offerDeploy(p, cluster, "   For services, this does it", deploy)
	if c.Encrypt != "" {
		path += " --passphrase-file " + terminal.Quote(c.Encrypt)
	}
	fmt.Fprintf(p.stdout, "2. Before any gateway gets the file, complete it:\n     bfsd rescue finish --config %s\n", path)
	return nil
}

// operatorKeysBeside lists the places of the operators' keys beside copies of cluster.toml.
func operatorKeysBeside(copies []string) (paths []string) {
	for _, path := range copies {
		file, err := config.Load(path)
		if err != nil {
			continue // the rescue reports that
		}
		for _, c := range file.Clients {
			if c.Operator {
				paths = append(paths, filepath.Join(clusterdir.Client(filepath.Dir(path), &c), "key"))
			}
		}
	}
	return paths
}

type rescueFinishCmd struct{ operatorFlags }

func (c rescueFinishCmd) operate(p *process, o *operator.Operator) error {
	r, err := o.FinishRescue()
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s is complete. These clients, replicas and machines have access:\n\n", terminal.Quote(c.Config))
	if err := printClients(p, r.Clients); err != nil {
		return err
	}
	if err := (memberListCmd{configFlag: c.configFlag, Timeout: 2 * time.Second}).Run(p); err != nil {
		return err
	}
	fmt.Fprintln(p.stdout)
	if err := (exportPolicyShowCmd{}).operate(p, o); err != nil {
		return err
	}
	fmt.Fprint(p.stdout, "\nIf the key was stolen, the clients and keys that the thief has added, replaced or copied still work.\n"+
		"  For a client that you do not know: bfsd gateway remove NAME\n"+
		"  If a key is lost, or the table shows more replacements than you have made: bfsd key replace NAME\n"+
		"Then give cluster.toml to all gateways, mirrors and backup jobs, and to any replica that was down.\n")
	if r.LostAuthority == "" {
		return nil
	}
	if len(r.Machines) > 0 {
		machines := terminal.Printable(strings.Join(r.Machines, ", "))
		fmt.Fprintf(p.stdout, "\nWARNING: for %s, the certificate authority (CA) is missing. Mounts go on, but you can make no certificate that they trust.\n", machines)
	}
	fmt.Fprintf(p.stdout, "\nOnly with TLS: put your copy of the CA at %s. Without a copy, or after a theft, see docs/tls.md#replace-the-ca.\n", r.LostAuthority)
	return nil
}

func printClients(p *process, clients []config.Client) error {
	table := terminal.NewTable(p.stdout, "member", "name", "role", "key replacements")
	for _, c := range clients {
		table.Row(c.ID, terminal.Quote(c.Name), clusterdir.Kind(&c), c.KeyNumber)
	}
	defer fmt.Fprintln(p.stdout)
	return table.Flush()
}
