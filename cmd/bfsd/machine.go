package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path"
	"strings"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/certs"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/server"
	"bfsd/replica/config"
)

type machineCmd struct {
	List   machineListCmd   `cmd:"" aliases:"show" help:"Print the client hosts that have certificates, and their rights."`
	Add    machineAddCmd    `cmd:"" help:"Let a client host mount an export with TLS."`
	Remove machineRemoveCmd `cmd:"" help:"Revoke a client host, also while it has mounted."`
}

type machineAddCmd struct {
	signingFlags
	authorityFlags
	Name        string   `arg:"" nonempty:"" help:"Its name in the export policy and in logs."`
	Export      string   `required:"" nonempty:"" placeholder:"PATH" help:"The directory that it may use."`
	ReadOnly    bool     `help:"It may change nothing there."`
	Squash      string   `enum:"none,root,all" default:"root" help:"Which of its users become nobody: none, root or all (${default})."`
	Via         []string `name:"front-end" placeholder:"NAME" help:"The gateways or replicas that may serve it (default: those of bfsd tls enable)."`
	Certificate string   `type:"path" placeholder:"FILE" help:"Authorize the key of this certificate, from your own CA, instead of making one."`
}

func (machineAddCmd) Help() string {
	return `Writes a key, certificates and tlshd.conf to machine-NAME beside cluster.toml, adds the client host to the export policy, and prints its mount command. A host that the policy names already keeps its key, and gets these rights in this --export. The host needs Linux 6.5 and tlshd (ktls-utils 0.10), and nothing of bfsd.`
}

func (c machineAddCmd) checkFlags() error {
	if !fsop.IsMachineName(c.Name) {
		return fmt.Errorf("%s cannot be a machine's name: begin with a letter, and use at most 63 letters, digits, dots, hyphens and underscores", terminal.Quote(c.Name))
	}
	_, err := clusterPath(c.Export)
	return err
}

func (c machineAddCmd) operate(p *process, o *operator.Operator) error {
	if err := c.adopt(o); err != nil {
		return err
	}
	export := config.Export{Path: c.Export, ReadOnly: c.ReadOnly, Squash: c.Squash, FrontEnds: c.Via}
	added, err := o.AddMachine(operator.Admission{Name: c.Name, Export: export, Certificate: c.Certificate})
	if errors.Is(err, operator.ErrProposed) { // a repeated command would not know the new files
		fmt.Fprint(p.stdout, "Once this is approved, ")
		return cmp.Or(c.explain(p, o, added), err)
	}
	if err != nil {
		return err
	}
	return c.explain(p, o, added)
}

func (c machineAddCmd) explain(p *process, o *operator.Operator, added *operator.Admitted) error {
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

type machineRemoveCmd struct {
	signingFlags
	Name string `arg:"" nonempty:"" help:"Its name in the export policy, as bfsd machine list prints it."`
	yesFlag
}

func (machineRemoveCmd) Help() string {
	return `Takes the client host out of the export policy, with the exports that were made only for it. It loses its locks, and what it has not written yet. bfsd machine add with the same name makes a new key.`
}

func (c machineRemoveCmd) operate(p *process, o *operator.Operator) error {
	if err := o.CheckMachine(c.Name); err != nil {
		return err
	}
	if err := c.ask(p, "This revokes "+terminal.Quote(c.Name)+" at once. Its mounts fail, and lose what they have not written yet."); err != nil {
		return err
	}
	revoked, err := o.RemoveMachine(c.Name)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "the export policy no longer names %s\n", c.Name)
	printPruned(p, revoked.Pruned)
	var open []error
	for _, name := range revoked.Open {
		open = append(open, fmt.Errorf("%s is not locked out, because the policy lets %s serve every host. To end that, and those mounts:\n  bfsd export-policy close --config %s --front-end %s",
			c.Name, name, terminal.Quote(c.Config), terminal.Quote(name)))
	}
	return errors.Join(open...)
}

func printPruned(p *process, pruned operator.Pruned) {
	for _, dir := range pruned.Merged {
		fmt.Fprintf(p.stdout, "%s belongs to the export above it again, and to its quota if it has one. Others keep their rights.\n", terminal.Quote(dir))
	}
	for _, dir := range pruned.Kept {
		fmt.Fprintf(p.stdout, "%s stays an export of its own, outside any quota above it; bfsd export-policy set can remove it.\n", terminal.Quote(dir))
	}
}
