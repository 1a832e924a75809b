package operator

import (
	"net/netip"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/cluster/exports"
)

// PlanSharedUpgrade is PlanUpgrade for bfsd up, whose gateways serve at the address own, and keep
// the networks of its flags. Without a flag their root is squashed, except on hosts where root has
// lately changed files, and may have more to write. All that is one command, so no call falls between two.
func (o *Operator) PlanSharedUpgrade(report doctor.Report, own netip.Addr, networks []string, squash string) (*Upgrade, error) {
	gateways, err := o.Gateways()
	if err != nil {
		return nil, err
	}
	ids, err := o.frontEndIDs(gateways)
	if err != nil {
		return nil, err
	}
	policy, err := o.policy()
	if err != nil {
		return nil, err
	}
	// Front ends know their own host at that address only once the level has risen.
	interim := netip.PrefixFrom(own, own.BitLen()).String()
	keep := map[string][]string{}
	for _, name := range gateways {
		keep[name] = append(slices.Clone(networks), interim)
	}
	u, err := o.PlanUpgrade(report, keep)
	if err != nil || !u.Needed {
		return u, err
	}
	// The flags name all who should mount, so only hosts that were seen count.
	u.Lockouts = slices.DeleteFunc(u.Lockouts, func(l Lockout) bool { return !l.OwnHost && len(l.Hosts) == 0 })
	named := slices.ContainsFunc(policy.Exports, func(e fsop.Export) bool { return slices.Contains(e.Machines, interim) })
	if !named && !slices.Contains(networks, interim) {
		u.interim = interim
	}
	kept := u.command.Exports
	u.command.Exports = exports.Resquash(kept, ids, networks, squash)
	for _, id := range ids {
		roots := []netip.Addr{own}
		if squash == "" && u.seen != nil {
			roots = append(roots, u.seen.roots[id]...)
		}
		for _, host := range roots {
			u.command.Exports = exports.Restore(u.command.Exports, kept, id, host)
		}
	}
	return u, nil
}

// EndInterim follows Upgrade once the feature level has risen. It takes the address of a shared
// upgrade out of the policy, because another host may get it one day.
func (o *Operator) EndInterim(u *Upgrade) error {
	return o.changeExports(func(all []fsop.Export) []fsop.Export { return exports.WithoutNetwork(all, u.interim) })
}
