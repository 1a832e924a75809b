package main

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/certs"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/server"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type tlsCmd struct {
	Enable tlsEnableCmd `cmd:"" help:"Make a certificate with which a gateway or a replica offers TLS."`
}

// authorityFlags belong to the commands that use the authority's key.
type authorityFlags struct {
	AuthorityPassphraseFile string `name:"ca-passphrase-file" type:"path" placeholder:"FILE" help:"The passphrase of the CA's key, if the operator's key has another or none. From then on both have the same passphrase."`
}

func (c authorityFlags) adopt(o *operator.Operator) error {
	earlier, err := clusterdir.ReadPassphrase(c.AuthorityPassphraseFile)
	if err != nil || earlier == nil {
		return err
	}
	return o.AdoptAuthority(earlier)
}

type tlsEnableCmd struct {
	operatorFlags
	authorityFlags
	FrontEnd string   `arg:"" nonempty:"" help:"A gateway's name, or replica-0 and so on."`
	Hosts    []string `arg:"" sep:"none" help:"Each name and address under which clients mount it."`
	Reset    bool     `help:"Drop its earlier names and addresses, and all other CAs. Mounts that rely on them fail."`
	yesFlag
}

func (tlsEnableCmd) Help() string {
	return `Writes a new key and certificate to the directory tls beside the front end's key, where it takes them without a restart. The first run also makes the cluster's certificate authority (CA), in the directory authority beside the operator's key, and encrypts it like that key.

A client that mounts by TLS trusts that one front end. A gateway on its own machine is safer. See docs/tls.md.`
}

func (c tlsEnableCmd) checkFlags() error { return certs.CheckHosts(c.Hosts) }

func (c tlsEnableCmd) operate(p *process, o *operator.Operator) error {
	if c.Reset {
		if err := c.ask(p, "This drops the earlier names of "+terminal.Quote(c.FrontEnd)+", and the other CAs that it trusts."); err != nil {
			return err
		}
	}
	if err := c.adopt(o); err != nil {
		return err
	}
	issued, err := o.EnableTLS(c.FrontEnd, c.Hosts, c.Reset)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s has a certificate for %s.\n", c.FrontEnd, terminal.Printable(strings.Join(issued.Hosts, ", ")))
	for _, name := range issued.Authorities {
		fmt.Fprintf(p.stdout, "It still trusts the CA %s.\n", terminal.Quote(name))
	}
	if c.Reset {
		fmt.Fprintln(p.stdout, "It has no other name, and trusts only the cluster's CA.")
	}
	if issued.Partial {
		fmt.Fprintf(p.stdout, "The new files lack ca.crt, because another CA may have certified %s. Those client hosts must trust authority/ca.crt before you go on. "+
			"Keep the front end's ca.crt: if that is lost, client hosts wait until you join their CAs and authority/ca.crt into a new one.\n", strings.Join(issued.Foreign, ", "))
	} else if len(issued.Foreign) > 0 {
		p.tell("WARNING: this ca.crt may lack the CA of " + strings.Join(issued.Foreign, ", ") + ": compare it with the front end's before you replace that")
	}
	fmt.Fprintf(p.stdout, "\n1. Unless it runs here, move %s into the directory of its key, for its user. It needs no restart.\n", terminal.Quote(issued.Dir))
	offerDeploy(p, o.Cluster, "   For a service, this does it", deployCommand(c.Config, c.FrontEnd))
	fmt.Fprintln(p.stdout, "2. Authorize each client host: bfsd machine add NAME --export PATH")
	if config.IsReplica(c.FrontEnd) {
		p.tell("a faulty replica can lie to the client hosts that mount it, and act as any of them: prefer a gateway")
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
