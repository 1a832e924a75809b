package main

import (
	"cmp"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/certs"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/core/fsop"
	"bfsd/internal/server"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type tlsCmd struct {
	Enable tlsEnableCmd `cmd:"" help:"Make a certificate with which a gateway or a replica offers TLS."`
}

// authorityFlags belong to the commands that use the authority's key.
type authorityFlags struct {
	operatorFlags
	AuthorityPassphraseFile string `type:"path" placeholder:"FILE" help:"The passphrase of the authority's key, if the operator's key has another or none. From then on both have the same passphrase."`
}

func (c authorityFlags) adopt(o *operator.Operator) error {
	earlier, err := clusterdir.ReadPassphrase(c.AuthorityPassphraseFile)
	if err != nil || earlier == nil {
		return err
	}
	return o.AdoptAuthority(earlier)
}

type tlsEnableCmd struct {
	authorityFlags
	FrontEnd string   `arg:"" nonempty:"" help:"A gateway's name, or replica-0 and so on."`
	Hosts    []string `arg:"" sep:"none" help:"Each name and address under which clients mount it."`
	Reset    bool     `help:"Drop its earlier names and addresses, and all other authorities. Mounts that rely on them fail."`
}

func (tlsEnableCmd) Help() string {
	return `The first run makes the cluster's authority, in the directory authority beside the operator's key, and seals it like that key. Each run writes a new key and certificate to the directory tls beside the front end's key. Earlier names and other authorities stay. A front end takes the files without a restart.

A client that mounts by TLS trusts that one front end. A gateway on its own machine is safer. See docs/tls.md.`
}

func (c tlsEnableCmd) checkFlags() error { return certs.CheckHosts(c.Hosts) }

func (c tlsEnableCmd) operate(p *process, o *operator.Operator) error {
	if err := c.adopt(o); err != nil {
		return err
	}
	issued, err := o.EnableTLS(c.FrontEnd, c.Hosts, c.Reset)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s has a certificate for %s.\n", c.FrontEnd, terminal.Visible(strings.Join(issued.Hosts, ", ")))
	for _, name := range issued.Authorities {
		fmt.Fprintf(p.stdout, "It still trusts the authority %q.\n", name)
	}
	if c.Reset {
		fmt.Fprintln(p.stdout, "It has no other name, and trusts only the cluster's authority.")
	}
	if issued.Partial {
		fmt.Fprintf(p.stdout, "The new files lack ca.crt, because another authority may have certified %s. Those machines must trust authority/ca.crt before you go on. "+
			"Keep the front end's ca.crt: if that is lost, machines wait until you join their authorities and authority/ca.crt into a new one.\n", strings.Join(issued.Foreign, ", "))
	} else if len(issued.Foreign) > 0 {
		p.tell("WARNING: this ca.crt may lack the authority of " + strings.Join(issued.Foreign, ", ") + ": compare it with the front end's before you replace that")
	}
	fmt.Fprintf(p.stdout, "\n1. Unless it runs here, move %s into the directory of its key, for its user. It needs no restart.\n", terminal.Quote(issued.Dir))
	offerDeploy(p, o.Cluster, "   For a service, this does it", deployCommand(c.Config, c.FrontEnd))
	fmt.Fprintln(p.stdout, "2. Admit each client: bfsd machine add NAME")
	if config.IsReplica(c.FrontEnd) {
		p.tell("a faulty replica can lie to the machines that mount it, and act as any of them: prefer a gateway")
	}
	return nil
}

// remindOfTLS names the certificate that a new machine needs in the place of a front end.
func remindOfTLS(p *process, o *operator.Operator, id wire.ClientID) {
	name := o.Cluster.FrontEndName(id)
	switch hosts, uses := o.UsesTLS(id); {
	case len(hosts) > 0:
		fmt.Fprintf(p.stdout, tlsReminder+" To make a new one, once this command has ended:\n  bfsd tls enable %s %s\n", name, terminal.Quote(name), terminal.Quote(hosts[0]))
	case uses:
		fmt.Fprintf(p.stdout, tlsReminder+"\n", name)
	}
}

const tlsReminder = "If clients mount %s with TLS, it also needs its certificate: the directory tls beside its key."

type machineCmd struct {
	Add    machineAddCmd    `cmd:"" help:"Let a machine mount an export by TLS."`
	Remove machineRemoveCmd `cmd:"" help:"Revoke a machine, also while it has mounted."`
}

type machineAddCmd struct {
	authorityFlags
	Name        string   `arg:"" nonempty:"" help:"Its name in the export policy and in logs."`
	Export      string   `placeholder:"PATH" help:"The directory that it may use (default for a new machine: /)."`
	ReadOnly    bool     `help:"It may change nothing there."`
	Squash      string   `enum:"none,root,all" default:"none" help:"Which of its users become nobody: none, root or all."`
	Via         []string `placeholder:"NAME" help:"The front ends that may serve it (default: those of bfsd tls enable)."`
	Certificate string   `type:"path" placeholder:"FILE" help:"Admit the key of this certificate, from your own authority, instead of making one."`
}

func (machineAddCmd) Help() string {
	return `Writes a key, certificates and tlshd.conf to machine-NAME beside cluster.toml, adds the machine to the export policy, and prints its mount command. A machine that the policy names already keeps its key, and gets these rights in this --export. The machine needs Linux 6.5 and tlshd (ktls-utils 0.10), and nothing of bfsd.`
}

func (c machineAddCmd) checkFlags() error {
	if !fsop.IsMachineName(c.Name) {
		return fmt.Errorf("%q cannot be a machine's name: begin with a letter, and use at most 63 letters, digits, dots, hyphens and underscores", c.Name)
	}
	return nil
}

func (c machineAddCmd) operate(p *process, o *operator.Operator) error {
	if err := c.adopt(o); err != nil {
		return err
	}
	export := config.Export{Path: c.Export, ReadOnly: c.ReadOnly, Squash: c.Squash, FrontEnds: c.Via}
	added, err := o.AddMachine(operator.Admission{Name: c.Name, Export: export, Certificate: c.Certificate})
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s may %s through %s.\n", c.Name, c.rights(added.Path), strings.Join(added.Via, ", "))
	if added.Widened {
		fmt.Fprintln(p.stdout, "That is more than before. To limit it again, repeat this with --read-only or --squash.")
	}
	if added.Exported {
		fmt.Fprintln(p.stdout, "That directory is now an export of its own. Others keep their rights, but mv copies files that enter or leave it.")
	}
	printPruned(p, added.Pruned)
	for _, dir := range added.Apart {
		fmt.Fprintf(p.stdout, "%s has rules of its own, so its rights there stay as they were. To change them, repeat this with --export.\n", terminal.Quote(dir))
	}
	if added.Dir != "" {
		fmt.Fprintf(p.stdout, "\nMove %s to that machine, and run there as root, with ktls-utils installed:\n", terminal.Quote(added.Dir))
		fmt.Fprintf(p.stdout, "  mkdir -p %[4]s && mkdir %[1]s && cp -p machine-%[2]s/* %[1]s/ && chown -R root: %[1]s &&\n  cp -b %[1]s/%[3]s /etc/%[3]s && systemctl restart tlshd && systemctl enable tlshd &&\n",
			certs.MachineDir, c.Name, certs.TlshdFile, path.Dir(certs.MachineDir))
	} else {
		fmt.Fprintln(p.stdout, "\nIt keeps its key and certificate. Run there as root:")
	}
	first := added.Via[0]
	served := doctor.Ask(p.ctx, o.Cluster, 2*time.Second).NFSAddresses(o.Cluster)
	host, port, _ := net.SplitHostPort(served[first])
	fmt.Fprintf(p.stdout, "  %s\n", tlsMountCommand(cmp.Or(added.Host, "HOST"), cmp.Or(port, server.StandardPort), added.Path))
	if added.Dir != "" {
		fmt.Fprintf(p.stdout, "If %s exists, the machine has an older key, or one for another cluster: see docs/tls.md, and unmount before you replace it.\n", certs.MachineDir)
	}
	switch {
	case port == "" && !config.IsReplica(first):
		p.tell(first + " does not serve other machines now: start it with --nfs 0.0.0.0:12049")
	case port == "" || (config.IsReplica(first) && listen.IsLoopback(host)):
		p.tell(first + " does not serve other machines now: it is down, or on loopback")
	}
	// An earlier machine may be from the operator's own authority, whose certificates tls enable would replace.
	if added.Dir != "" && len(added.Bare) > 0 {
		p.tell(strings.Join(added.Bare, ", ") + " cannot serve the mount without a certificate: run bfsd tls enable first")
	}
	warnOfOpenFrontEnds(p, c.Config, added.Open, "with or without a certificate")
	return nil
}

func (c machineAddCmd) rights(dir string) string {
	verb := "read and change "
	if c.ReadOnly {
		verb = "read "
	}
	as := map[string]string{"none": " as any user", "root": " as any user but root", "all": " as nobody"}
	return verb + terminal.Quote(dir) + as[c.Squash]
}

func tlsMountCommand(host, port, dir string) string {
	options := []string{"vers=4", "xprtsec=mtls", "nosuid", "nodev"}
	if port != server.StandardPort {
		options = slices.Insert(options, 2, "port="+port)
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return fmt.Sprintf("mount -t nfs -o %s %s /mnt", strings.Join(options, ","), terminal.Quote(host+":"+dir))
}

func warnOfOpenFrontEnds(p *process, file string, open []string, whom string) {
	for _, name := range open {
		fmt.Fprintf(p.stderr, "WARNING: %s serves every machine that reaches it, %s. To end that, and those mounts:\n  bfsd export-policy close --config %s --front-end %s\n",
			name, whom, terminal.Quote(file), terminal.Quote(name))
	}
}

type machineRemoveCmd struct {
	operatorFlags
	Name string `arg:"" nonempty:"" help:"Its name in the export policy."`
}

func (machineRemoveCmd) Help() string {
	return `Takes the machine out of the export policy, with the exports that were made only for it. The replicas refuse its next operation, through any front end, and it loses what it has not written yet. Its front end frees its locks within 15 seconds. bfsd machine add with the same name makes a new key.`
}

func (c machineRemoveCmd) operate(p *process, o *operator.Operator) error {
	revoked, err := o.RemoveMachine(c.Name)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "the export policy no longer names %s\n", c.Name)
	printPruned(p, revoked.Pruned)
	warnOfOpenFrontEnds(p, c.Config, revoked.Open, "so "+c.Name+" keeps those exports and its locks")
	return nil
}

func printPruned(p *process, pruned operator.Pruned) {
	for _, dir := range pruned.Merged {
		fmt.Fprintf(p.stdout, "%s belongs to the export above it again, and to its quota if it has one. Others keep their rights.\n", terminal.Quote(dir))
	}
	for _, dir := range pruned.Kept {
		fmt.Fprintf(p.stdout, "%s stays an export of its own, outside any quota above it; bfsd export-policy set can remove it.\n", terminal.Quote(dir))
	}
}
