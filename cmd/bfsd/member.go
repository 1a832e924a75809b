package main

import (
	"errors"
	"fmt"
	"io/fs"

	"bfsd/internal/admin/membership"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type memberCmd struct {
	List       memberListCmd    `cmd:"" aliases:"show" help:"Print the replicas, and a planned change."`
	Replace    memberReplaceCmd `cmd:"" help:"Let a new machine take the place of a replica, dead or alive."`
	Grow       memberGrowCmd    `cmd:"" help:"Add three replicas, to tolerate one more fault."`
	Shrink     memberShrinkCmd  `cmd:"" help:"Remove the three replicas with the highest numbers."`
	Move       memberMoveCmd    `cmd:"" help:"Move all replicas to other machines, also those of bfsd up."`
	RotateKeys memberRotateCmd  `cmd:"" help:"Have all replicas make new keys, and erase the old ones."`
	Cancel     memberCancelCmd  `cmd:"" help:"Drop a change that is not committed yet."`
	MakeKey    memberMakeKeyCmd `cmd:"" help:"Make a join key on a new machine, for --public."`
}

func (memberCmd) Help() string {
	return `The replicas change while users work: mounts and locks stay, and no other member needs a restart or a new cluster.toml. Each command checks the cluster, prints what to start on the new machines, waits until they have fetched the files, and says when the old ones may be switched off:

  bfsd member replace 2 --host e.example

bfsd deploy starts the new replicas. To start one by hand, copy cluster.toml and the directory with its join key to its machine, and run this there, with --passphrase-file FILE if that key is encrypted:

  bfsd replica --config cluster.toml --id I

You can interrupt a command at any time. The same command then goes on with the same change.`
}

// changeFlags belong to all changes of the replicas.
type changeFlags struct {
	signingFlags
	Prepare bool     `help:"Plan the change and print the next steps, but do not wait. The same command without this flag makes the change."`
	Despite []uint32 `placeholder:"I" help:"Go on although these replicas, which stay, are silent, do not vote or do not agree. They count as faulty."`
	yesFlag
}

func (c operatorFlags) changeOptions(p *process) membership.Options {
	return membership.Options{
		Config: c.Config, Timeout: c.Timeout, Tell: p.tell,
		Say: func(line string) { fmt.Fprintln(p.stdout, terminal.Message(line)) },
	}
}

func (c changeFlags) change(p *process, change membership.Change, keys membership.JoinKeys) error {
	if err := change.Check(); err != nil {
		return err
	}
	if change.Kind == membership.Replace {
		p.log = membership.ExpectAbsence(p.log, wire.ReplicaID(change.ID))
	}
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	if !c.Prepare {
		if err := c.ask(p, effectOf(change)); err != nil {
			return err
		}
	}
	options := c.changeOptions(p)
	options.Despite, options.Prepare, options.JoinKeys = c.Despite, c.Prepare, keys
	options.Instruct = func(newcomers []membership.Newcomer) { c.instruct(p, o, newcomers) }
	return membership.Run(p.ctx, o, change, options)
}

// effectOf says what cannot be undone once a change is committed.
func effectOf(change membership.Change) string {
	return map[membership.Kind]string{
		membership.Replace:    fmt.Sprintf("This retires the present replica %d for good, once its successor has fetched the files.", change.ID),
		membership.Grow:       "This adds three replicas, once they have fetched the files. The present replicas then erase their old keys.",
		membership.Shrink:     "This retires the three replicas with the highest numbers for good.",
		membership.Move:       "This retires each present replica for good, once its successor has fetched the files.",
		membership.RotateKeys: "This erases the replicas' present keys. Copies of them become useless.",
	}[change.Kind]
}

func (c changeFlags) instruct(p *process, o *operator.Operator, newcomers []membership.Newcomer) {
	for _, n := range newcomers {
		home := fmt.Sprintf("replica-%d on its machine", n.ID)
		if n.Home != "" {
			home = terminal.Quote(n.Home)
		}
		fmt.Fprintf(p.stdout, "\nStart the new replica %d at %s, unless it runs with the join key in %s\n", n.ID, n.Peer, home)
		remindOfTLS(p, o, wire.ClientID(n.ID))
	}
	if len(newcomers) > 0 {
		fmt.Fprintf(p.stdout, "\nTo do that, type here: %s\n", deployCommand(c.Config))
		fmt.Fprint(p.stdout, "For machines without systemd or ssh, see: bfsd member --help\n\n")
	}
}

// newcomerFlags belong to the changes that bring new machines.
type newcomerFlags struct {
	changeFlags
	Port      int              `placeholder:"PORT" help:"A new replica listens for its peers on this port, and serves NFS and its status page on the next two. Replicas that share a host get the ports after those (default: as the old replicas; 12050 for move)."`
	Listen    string           `placeholder:"ADDRESS" help:"A new replica listens on this address of its machine, if others reach it at a different one (NAT, clouds); 0.0.0.0 means all."`
	Public    []auth.PublicKey `placeholder:"KEY" xor:"join" nonempty:"" help:"What bfsd member make-key has printed on each new machine (default: make the join keys here)."`
	Encrypt   string           `name:"encrypt" type:"path" placeholder:"FILE" xor:"join" help:"Encrypt the join keys with the passphrase in this file's first line; the new replicas need it to start."`
	NoEncrypt bool             `xor:"join" help:"Write new keys in clear text, although the old ones are encrypted."`
}

func (c newcomerFlags) bring(p *process, change membership.Change) error {
	passphrase, err := clusterdir.ReadNewPassphrase(c.Encrypt)
	if err != nil {
		return err
	}
	change.Port, change.Listen, change.Public = c.Port, c.Listen, c.Public
	return c.change(p, change, membership.JoinKeys{Passphrase: passphrase, ClearText: c.NoEncrypt})
}

type memberReplaceCmd struct {
	ID   uint32 `arg:"" name:"id" help:"The replica's number, which the new machine takes."`
	Host string `required:"" nonempty:"" placeholder:"HOST" help:"The new machine's name or address."`
	newcomerFlags
}

func (c memberReplaceCmd) Run(p *process) error {
	return c.bring(p, membership.Change{Kind: membership.Replace, ID: c.ID, Hosts: []string{c.Host}})
}

type memberGrowCmd struct {
	Hosts []string `required:"" nonempty:"" placeholder:"HOST" help:"The names or addresses of three new machines."`
	newcomerFlags
}

func (c memberGrowCmd) Run(p *process) error {
	return c.bring(p, membership.Change{Kind: membership.Grow, Hosts: c.Hosts})
}

type memberMoveCmd struct {
	Hosts   []string `required:"" nonempty:"" placeholder:"HOST" help:"The new machines' names or addresses, one for each replica."`
	Address string   `nonempty:"" placeholder:"IP" help:"The hosts reach this machine here, while its replicas leave loopback (default: the address from which it reaches them)."`
	newcomerFlags
}

func (memberMoveCmd) Help() string {
	return `Replaces one replica after the other. Replicas on loopback first get an address of this machine that the hosts reach, also with --prepare. The gateway of bfsd up and its mounts stay. Exports that only loopback has protected are then open to gateways alone.`
}

func (c memberMoveCmd) Run(p *process) error {
	return c.bring(p, membership.Change{Kind: membership.Move, Hosts: c.Hosts, Address: c.Address})
}

type memberShrinkCmd struct{ changeFlags }

func (memberShrinkCmd) Help() string {
	return `The smaller group tolerates one fault less, so first replace each replica that stays and may be faulty.`
}

func (c memberShrinkCmd) Run(p *process) error {
	return c.change(p, membership.Change{Kind: membership.Shrink}, membership.JoinKeys{})
}

type memberRotateCmd struct{ changeFlags }

func (c memberRotateCmd) Run(p *process) error {
	return c.change(p, membership.Change{Kind: membership.RotateKeys}, membership.JoinKeys{})
}

type memberCancelCmd struct{ signingFlags }

func (c memberCancelCmd) operate(p *process, o *operator.Operator) error {
	return membership.Cancel(p.ctx, o, c.changeOptions(p))
}

type memberMakeKeyCmd struct {
	configFlag
	Out            string `name:"output" short:"o" required:"" type:"path" placeholder:"FILE" help:"The new key file, usually replica-I/key beside cluster.toml; it must not exist."`
	PassphraseFile string `type:"path" placeholder:"FILE" help:"Encrypt it with the passphrase in this file's first line."`
}

func (c memberMakeKeyCmd) Run(p *process) error {
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	passphrase, err := clusterdir.ReadNewPassphrase(c.PassphraseFile)
	if err != nil {
		return err
	}
	key, err := clusterdir.WriteJoinKey(c.Out, cluster.ID, passphrase)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("--output %s exists, and may be a key in use: choose another name", terminal.Quote(c.Out))
	} else if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s is a join key. An operator adds this to bfsd member replace, grow or move:\n\n  --public %v\n", c.Out, key)
	return nil
}
