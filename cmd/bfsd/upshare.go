package main

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/admin/operator"
	"bfsd/internal/admin/supervisor"
	"bfsd/internal/cluster/exports"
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
	if fsop.FeatureLevel(local.Config.FeatureLevel) < fsop.LevelClosed {
		report = doctor.Ask(p.ctx, local.Config, statusTime)
	}
	earlier := len(report.Replicas) > 0 && report.Level() < uint32(fsop.LevelClosed)
	if len(networks) == 0 && !earlier {
		return nil
	}
	o, err := operatorFlags{configFlag: configFlag{c.configPath()}, Timeout: time.Minute, keyFlags: keyFlagsOfEnvironment()}.open(p)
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
	err = o.ShareGateways(networks, c.Squash)
	if errors.Is(err, operator.ErrNeedsApproval) {
		return fmt.Errorf("admitting --nfs-clients: %w: start without that flag, and use bfsd export-policy allow --propose FILE", err)
	}
	if err != nil {
		return fmt.Errorf("admitting --nfs-clients: %w", err)
	}
	return printAdmitted(p, o)
}

// printAdmitted says what other hosts may do at the first gateway.
func printAdmitted(p *process, o *operator.Operator) error {
	gateways, err := o.Gateways()
	if err != nil || len(gateways) == 0 {
		return err
	}
	id, _ := o.Cluster.FrontEnd(gateways[0])
	usable, _, err := o.Rights(id)
	for _, e := range usable {
		if len(e.Machines) > 0 {
			fmt.Fprintf(p.stdout, "The gateway may %s.\n", describeRights(&e))
		}
	}
	return err
}

// upgrade decides on the policy of an upgraded cluster, unless that may lock out somebody whom the
// command line does not speak of.
func (c upCmd) upgrade(p *process, o *operator.Operator, report doctor.Report, addr string, networks []string) (decided bool, err error) {
	var u *operator.Upgrade
	if len(networks) > 0 {
		u, err = o.PlanSharedUpgrade(report, netip.MustParseAddrPort(addr).Addr().WithZone(""), networks, c.Squash)
	} else {
		u, err = o.PlanUpgrade(report, nil)
	}
	if err != nil || !u.Needed {
		return err == nil, err
	}
	if len(u.Lockouts) > 0 {
		printLockouts(p.stderr, u)
		p.tell(doctor.HeldText + ". " + keepAdvice(c.configPath(), u))
		return false, nil
	}
	if err := signUpgrade(p, o, u); err != nil || askReplicas(p, o).Level() < uint32(fsop.LevelClosed) {
		return true, err
	}
	return true, o.EndInterim(u)
}

// printAdmission says how to admit hosts to a cluster on a network address.
func (c upCmd) printAdmission(p *process, addr string) {
	if len(c.NFSClients) == 0 && !netip.MustParseAddrPort(addr).Addr().IsLoopback() {
		fmt.Fprintf(p.stdout, "  other hosts:      need --nfs-clients NETWORK, and their root --squash none. Refusals are logged in %s\n", filepath.Join(c.Dir, "gateway-*", "log"))
	}
}
