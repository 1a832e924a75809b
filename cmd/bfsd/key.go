package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type keyCmd struct {
	Show    keyShowCmd    `cmd:"" aliases:"list" help:"Print the key of each gateway, backup and operator."`
	Replace keyReplaceCmd `cmd:"" help:"Replace the key of a gateway, backup or operator, at all replicas at once."`
	Make    keyMakeCmd    `cmd:"" help:"Make a key file on the machine that will use it, for bfsd key replace --public."`
}

func (keyCmd) Help() string {
	return `An operator can replace the key of a gateway, a backup job or an operator. All replicas switch at the same moment: they refuse later operations with the old key, and close its connections. The new key is part of the replicated state, so no restart, state transfer or outdated cluster.toml brings the old one back. Only the member with the new key needs a restart.

  bfsd key replace desk

makes the key file and prints where to copy it. To keep the private key on the machine that uses it, make it there:

  bfsd key make desk --number 1 --output key.new

For the replicas' keys, use bfsd member rotate-keys or bfsd member replace.`
}

type keyShowCmd struct {
	operatorFlags
	JSON bool `name:"json" help:"Print the result as one JSON object."`
}

func (c keyShowCmd) operate(p *process, o *operator.Operator) error {
	keys, err := o.Keys()
	if err != nil {
		return err
	}
	if c.JSON {
		return p.printJSON(map[string]any{"keys": keys})
	}
	table := terminal.NewTable(p.stdout, "member", "name", "number", "key", "from")
	for _, held := range keys {
		from := "cluster.toml"
		switch {
		case held.Replaced && held.Configured:
			from = "key replace; cluster.toml has the same"
		case held.Replaced:
			from = fmt.Sprintf("key replace; %s is outdated", terminal.Quote(filepath.Base(c.Config)))
		case !held.Configured:
			from = fmt.Sprintf("the replicas; %s differs", terminal.Quote(filepath.Base(c.Config)))
		}
		table.Row(held.ID, terminal.Quote(held.Name), held.Number, held.Key, from)
	}
	return table.Flush()
}

// keyOwner names the member whose key is made or replaced.
type keyOwner struct {
	Member string `arg:"" nonempty:"" help:"The gateway, backup key or operator: its name or number, as bfsd key show lists them."`
}

type keyMakeCmd struct {
	configFlag
	keyOwner
	Number         uint32 `required:"" placeholder:"N" help:"The new key's number: one more than bfsd key show prints for the member."`
	Out            string `name:"output" short:"o" required:"" type:"path" placeholder:"FILE" help:"The new key file; it must not exist."`
	PassphraseFile string `type:"path" placeholder:"FILE" xor:"encrypt" help:"Encrypt it with the passphrase in this file's first line."`
	NoEncrypt      bool   `xor:"encrypt" help:"Write new keys in clear text, although the old ones are encrypted."`
}

func (c keyMakeCmd) Run(p *process) error {
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	g, err := operator.Client(cluster, c.Member)
	if err != nil {
		return err
	}
	if c.Number == 0 || c.Number > wire.KeyNumberMax {
		return exit.With(exit.Usage, fmt.Errorf("--number %d: want 1 for the first replacement, and at most %d", c.Number, wire.KeyNumberMax))
	}
	passphrase, err := clusterdir.ReadNewPassphrase(c.PassphraseFile)
	if err != nil {
		return err
	}
	if passphrase == nil && !c.NoEncrypt {
		dir := filepath.Dir(c.Config)
		old := append(clusterdir.ClientKeyFiles(dir, g, nil), filepath.Join(dir, "key"), filepath.Join(filepath.Dir(c.Out), "key"))
		if err := clusterdir.KeepEncrypted("--passphrase-file", old...); err != nil {
			return err
		}
	}
	id := auth.Identity{Cluster: cluster.ID, Principal: g.ID.Principal(), Key: auth.GenerateKey(), Number: c.Number}
	if err := writeNewKey(c.Out, id, passphrase); err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s is a key for client %d, %s. The replicas accept it once an operator has run this:\n\n"+
		"  bfsd key replace --config cluster.toml %d --number %d --public %v\n", c.Out, g.ID, g.Name, g.ID, c.Number, id.Key.Public())
	return nil
}

// writeNewKey writes the key file of an --output.
func writeNewKey(path string, id auth.Identity, passphrase []byte) error {
	err := auth.WriteKeyFile(path, id, passphrase)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("--output %s exists, and may be a key in use: choose another name", terminal.Quote(path))
	}
	return err
}

type keyReplaceCmd struct {
	signingFlags
	keyOwner
	yesFlag
	Public    *auth.PublicKey `placeholder:"KEY" help:"The public key that bfsd key make printed on the member's machine (default: make a key here)."`
	Number    uint32          `placeholder:"N" help:"With --public: the number given to bfsd key make."`
	Encrypt   string          `name:"encrypt" type:"path" placeholder:"FILE" xor:"encrypt" help:"Encrypt the new key file with the passphrase in this file's first line (default: as the old keys are, with that of --passphrase-file)."`
	NoEncrypt bool            `xor:"encrypt" help:"Write new keys in clear text, although the old ones are encrypted."`
}

func (c keyReplaceCmd) Run(p *process) error {
	if (c.Public == nil) != (c.Number == 0) || c.Public != nil && c.Encrypt != "" {
		return exit.With(exit.Usage, errors.New("--public KEY goes with --number N, as bfsd key make printed them, and without --encrypt"))
	}
	passphrase, err := clusterdir.ReadNewPassphrase(c.Encrypt)
	if err != nil {
		return err
	}
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	r := &operator.Replacement{Member: c.Member, Public: c.Public, Number: c.Number, Passphrase: passphrase, ClearText: c.NoEncrypt}
	r.Approve = func() error {
		return c.ask(p, "This revokes the present key of "+terminal.Quote(r.Client.Name)+" at once. It cannot work until it has the new one.")
	}
	if err := o.ReplaceKey(r); err != nil {
		return err
	}
	g := r.Client
	fmt.Fprintf(p.stdout, "client %d, %s, has key number %d: the replicas refuse all others.\n\n", g.ID, g.Name, g.KeyNumber)
	if c.Public == nil {
		key := filepath.Join(r.Home, "key")
		fmt.Fprintf(p.stdout, "1. Copy %s over the key of %s, and restart it if it is running. Its old key is worthless.\n", terminal.Quote(key), g.Name)
		if flag := openingFlag(key); flag != "" {
			fmt.Fprintf(p.stdout, "   The new one is encrypted: commands need%s to use it.\n", flag)
		}
		fmt.Fprintf(p.stdout, "2. Delete %s here, unless it is used here: only %s needs its key.\n", terminal.Quote(r.Home), g.Name)
		if !g.Operator {
			offerDeploy(p, o.Cluster, "For a service, this does both", deployCommand(c.Config, g.Name))
		}
	} else {
		fmt.Fprintf(p.stdout, "1. Copy the key file that bfsd key make wrote over the key of %s, and restart it if it is running.\n", g.Name)
	}
	if g.IsGateway() {
		remindOfTLS(p, o, g.ID)
	}
	if o.Cluster.Durability == config.Memory {
		fmt.Fprintf(p.stdout, "The durability is memory, so a full restart of the cluster uses the keys in cluster.toml. %s has the new one; copy it to all\n"+
			"replicas before they restart.\n", terminal.Quote(c.Config))
	} else {
		fmt.Fprintf(p.stdout, "The replicas keep the key in their state. %s is updated; other copies need no change.\n", terminal.Quote(c.Config))
	}
	return nil
}
