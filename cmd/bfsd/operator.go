package main

import (
	"fmt"
	"path/filepath"
	"slices"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type operatorCmd struct {
	List   operatorListCmd   `cmd:"" aliases:"show" help:"Print the operators that the replicas accept."`
	Add    operatorAddCmd    `cmd:"" help:"Make a key for another operator."`
	Remove operatorRemoveCmd `cmd:"" help:"Revoke an operator's key for good."`

	Require operatorRequireCmd `cmd:"" help:"Set how many operators must sign a command."`
	MakeKey operatorMakeKeyCmd `cmd:"" help:"Make a future operator's key on their own machine, for bfsd operator add --public."`
}

func (operatorCmd) Help() string {
	return `An operator administers the cluster: exports, quotas, snapshots, keys and replicas. All operators have the same rights, and each has a key of their own. Keep at least two, so that one can replace the other's lost key. Each can do everything alone, until bfsd operator require demands several.`
}

type operatorListCmd struct{ clientListFlags }

func (c operatorListCmd) operate(p *process, o *operator.Operator) error {
	return c.list(p, o, roleOperator)
}

type operatorAddCmd struct {
	Name string `arg:"" nonempty:"" help:"The new operator's name, such as ann."`

	Public *operator.OwnKey `placeholder:"KEY" xor:"encrypt" help:"What bfsd operator make-key has printed on the new operator's machine (default: make the key here, unless approvals are required)."`
	newClientFlags
}

func (operatorAddCmd) Help() string {
	return `Makes operator-ID/key beside cluster.toml, registers it with the replicas, and prints what to give to the new operator. The command needs an existing operator's key.`
}

func (c operatorAddCmd) Run(p *process) error {
	if c.Public == nil {
		return c.add(p, config.Client{Name: c.Name, Operator: true})
	}
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	if err := o.AddOperator(c.Name, *c.Public); err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "the replicas accept client %d, %s. Give that operator a new copy of %s.\n", c.Public.ID, c.Name, terminal.Quote(c.Config))
	return nil
}

type operatorMakeKeyCmd struct {
	Number uint32 `arg:"" placeholder:"NUMBER" help:"The new operator's number, which bfsd operator add names: the next after all members so far."`
	configFlag
	Out            string `name:"output" short:"o" required:"" type:"path" placeholder:"FILE" help:"The new key file, usually operator-NUMBER/key beside cluster.toml; it must not exist."`
	PassphraseFile string `type:"path" placeholder:"FILE" help:"Encrypt it with the passphrase in this file's first line."`
}

func (c operatorMakeKeyCmd) Run(p *process) error {
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	owner := wire.ClientID(c.Number)
	if owner < config.FirstGateway || slices.ContainsFunc(cluster.Clients, func(c config.Client) bool { return c.ID >= owner }) {
		return exit.With(exit.Usage, fmt.Errorf("%d is no number for a new member: bfsd operator add names the next one", owner))
	}
	passphrase, err := clusterdir.ReadNewPassphrase(c.PassphraseFile)
	if err != nil {
		return err
	}
	if err := atomicfile.MkdirAll(filepath.Dir(c.Out), 0o700); err != nil {
		return fmt.Errorf("making the directory of --output: %w", err)
	}
	id := auth.Identity{Cluster: cluster.ID, Principal: owner.Principal(), Key: auth.GenerateKey()}
	if err := writeNewKey(c.Out, id, passphrase); err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s is your key. An operator adds this to bfsd operator add:\n\n  --public %v\n", c.Out, operator.OwnKey{ID: owner, Key: id.Key.Public()})
	return nil
}

type operatorRemoveCmd struct{ removeClientFlags }

func (operatorRemoveCmd) Help() string {
	return `The replicas refuse the key from the next operation on. Operators cannot remove themselves.`
}

func (c operatorRemoveCmd) operate(p *process, o *operator.Operator) error {
	return c.remove(p, o, roleOperator)
}
