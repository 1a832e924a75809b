package main

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/admin/operator"
	"bfsd/internal/admin/supervisor"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
	"bfsd/internal/core/fsop"
	"bfsd/replica/config"
)

// networks returns --nfs-clients as the export policy has them.
func (c upCmd) networks() ([]string, error) {
	networks, err := exports.Networks(c.NFSClients)
	if err != nil {
		return nil, fmt.Errorf("--nfs-clients: %w", err)
	}
	if c.Squash != "" && len(networks) == 0 {
		return nil, errors.New("--squash is for the hosts of --nfs-clients: name them, too")
	}
	return networks, nil
}

// admit brings the export policy in line with the command line, once the cluster answers.
func (c upCmd) admit(p *process, local *supervisor.Cluster) error {
	networks, _ := c.networks()
	report := doctor.Report{}
	if fsop.Rules(local.Config.Rules) < fsop.RulesClosed {
		report = doctor.Ask(p.ctx, local.Config, statusTime)
	}
	earlier := len(report.Replicas) > 0 && report.Level() < uint32(fsop.RulesClosed)
	if len(networks) == 0 && !earlier {
		return nil
	}
	o, err := operatorFlags{Config: c.configPath(), Timeout: time.Minute, keyFlags: keyFlagsOfEnvironment()}.open(p)
	if err != nil && len(networks) == 0 {
		p.tell(doctor.HeldText + ". Decide with: " + doctor.UpgradeCommand(c.configPath()))
		return nil
	}
	if err != nil {
		return fmt.Errorf("admitting --nfs-clients: %w", err)
	}
	defer o.Close()
	if earlier {
		decided, err := c.upgrade(p, o, report, local.NFS, networks)
		if err != nil || !decided {
			return err
		}
	}
	if err := o.ShareGateways(networks, c.Squash); err != nil {
		return fmt.Errorf("admitting --nfs-clients: %w", err)
	}
	return nil
}

// upgrade decides on the policy of an earlier release, unless that may lock out somebody whom the
// command line does not speak of.
func (c upCmd) upgrade(p *process, o *operator.Operator, report doctor.Report, addr string, networks []string) (decided bool, err error) {
	gateways, err := o.Gateways()
	if err != nil {
		return false, err
	}
	keep := map[string][]string{}
	if len(networks) > 0 {
		// Front ends know their own host at this address only once the level has risen.
		own := netip.MustParseAddrPort(addr).Addr().WithZone("").String()
		for _, name := range gateways {
			keep[name] = append(slices.Clone(networks), own)
		}
	}
	u, err := o.PlanUpgrade(report, keep)
	if err != nil || !u.Needed {
		return err == nil, err
	}
	if len(networks) > 0 { // the flag names all who should mount
		u.Lockouts = slices.DeleteFunc(u.Lockouts, func(l operator.Lockout) bool { return !l.OwnHost && len(l.Hosts) == 0 })
	}
	if len(u.Lockouts) > 0 {
		printLockouts(p.stderr, u)
		p.tell(doctor.HeldText + ". " + keepAdvice(c.configPath(), u))
		return false, nil
	}
	return true, signUpgrade(p, o, u)
}

// printClients says who may mount a cluster on a network address.
func (c upCmd) printClients(p *process, addr string) {
	switch {
	case len(c.NFSClients) > 0 && c.Squash == config.SquashNone:
		fmt.Fprintf(p.stdout, "  client hosts:     %s, also as root\n", strings.Join(c.NFSClients, ", "))
	case len(c.NFSClients) > 0:
		fmt.Fprintf(p.stdout, "  client hosts:     %s; root there acts as nobody, unless you add --squash none\n", strings.Join(c.NFSClients, ", "))
	case !netip.MustParseAddrPort(addr).Addr().IsLoopback():
		fmt.Fprintf(p.stdout, "  to admit hosts:   %s export-policy allow --config %s --front-end GATEWAY --nfs-clients NETWORK, or add --nfs-clients here\n",
			terminal.OwnName(), terminal.Quote(c.configPath()))
	}
}
