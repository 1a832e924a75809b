package operator

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/exit"
	"bfsd/internal/client/audit"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Upgrade is the decision on the entries that earlier releases wrote (exports.Undecided), before it
// is signed.
type Upgrade struct {
	Needed   bool      // the policy has such entries
	Lockouts []Lockout // by name

	// Serving are the replicas that other hosts than their own may mount today.
	Serving []string

	command fsop.PolicyCommand
	seen    *sightings // nil: nobody had to be looked for
	interim string     // a network that is admitted only until the feature level has risen
}

// Audited reports whether the audit log would show a host that changes files.
func (u *Upgrade) Audited() bool { return u.seen != nil && u.seen.audited }

// Lockout is a front end at which hosts would lose rights.
type Lockout struct {
	FrontEnd string
	Running  bool     // it is a replica, or a gateway that is connected
	OwnHost  bool     // its own host loses some
	Hosts    []string // others that lose some, and have lately changed or locked files there
	Unknown  bool     // so do hosts that only read, or are idle: it serves on a network, and the decision keeps nobody there
}

// InUse reports whether there may be a mount right now that would be refused.
func (l *Lockout) InUse() bool { return len(l.Hosts) > 0 || l.Unknown || (l.OwnHost && l.Running) }

// PlanUpgrade works out a decision, and whom it would lock out. keep has, by front end, the addresses,
// networks and machines that keep their rights; "" stands for its own host.
func (o *Operator) PlanUpgrade(report doctor.Report, keep map[string][]string) (*Upgrade, error) {
	homes, err := o.frontEnds()
	if err != nil {
		return nil, err
	}
	policy, err := o.policy()
	if err != nil {
		return nil, err
	}
	before, listeners := policy.Exports, report.Listeners(o.Cluster)
	u := &Upgrade{Needed: report.Level() < uint32(fsop.LevelClosed) && exports.Undecided(before)}
	for id, name := range exports.ReplicaNames(o.Cluster.N()) {
		if listeners[name].OnNetwork && exports.ServesOthers(before, fsop.FrontEnd(id)) {
			u.Serving = append(u.Serving, name)
		}
	}
	if !u.Needed {
		return u, nil
	}
	decision := exports.Decision{FrontEnds: o.idsOf(homes)}
	decision.Keep, err = o.keptHosts(before, listeners, keep)
	if err != nil {
		return nil, err
	}
	after, err := exports.Decide(before, decision)
	if err != nil {
		return nil, err
	}
	u.command = fsop.PolicyCommand{Replaces: policy.Version, Exports: after}
	change := exports.Compare(before, after)
	for _, id := range decision.FrontEnds {
		name := o.Cluster.FrontEndName(wire.ClientID(id))
		listener, running := listeners[name]
		l := Lockout{FrontEnd: name, Running: running, OwnHost: change.Loses(id, fsop.Loopback)}
		// Nobody knows where a gateway that is down will listen.
		if (listener.OnNetwork || !running) && change.Closes(id) {
			if u.seen == nil {
				u.seen, err = o.recentHosts()
			}
			if err != nil {
				return nil, err
			}
			l.Hosts = hostNames(before, slices.DeleteFunc(slices.Clone(u.seen.hosts[id]), func(host netip.Addr) bool { return !change.Loses(id, host) }))
			l.Unknown = running && keep[name] == nil
		}
		if l.InUse() || l.OwnHost {
			u.Lockouts = append(u.Lockouts, l)
		}
	}
	return u, nil
}

// keptHosts converts the names of PlanUpgrade for exports.Decision. An own host is kept at its addresses,
// too, because levels below fsop.LevelClosed know it only by those.
func (o *Operator) keptHosts(policy []fsop.Export, listeners map[string]doctor.Listener, keep map[string][]string) (map[fsop.FrontEnd][]string, error) {
	kept := map[fsop.FrontEnd][]string{}
	for _, name := range slices.Sorted(maps.Keys(keep)) {
		ids, err := o.frontEndIDs([]string{name})
		if err != nil {
			return nil, err
		}
		for _, host := range slices.Compact(slices.Sorted(slices.Values(keep[name]))) {
			entries := exports.Entries(policy, host)
			if host == "" {
				entries, err = exports.Networks(append(fsop.OwnHost(), listeners[name].Addresses...))
			} else if entries == nil {
				entries, err = exports.Networks([]string{host})
			}
			if err != nil {
				return nil, exit.With(exit.Usage, fmt.Errorf("--keep-hosts: %w", err))
			}
			kept[ids[0]] = append(kept[ids[0]], entries...)
		}
	}
	return kept, nil
}

const (
	// recentDays is how far back the audit log shows who uses a front end.
	recentDays = 30
	// recentHostsMax bounds the hosts of a front end, which may claim any number of them.
	recentHostsMax = 1024
)

// sightings are the hosts on the network that the audit log and the lock table show, by front end.
type sightings struct {
	hosts, roots map[fsop.FrontEnd][]netip.Addr // roots have changed files as root
	audited      bool
}

func note(seen map[fsop.FrontEnd][]netip.Addr, via fsop.FrontEnd, machine string) {
	host, err := netip.ParseAddr(machine)
	host = host.Unmap()
	if err == nil && !host.IsLoopback() && len(seen[via]) < recentHostsMax && !slices.Contains(seen[via], host) {
		seen[via] = append(seen[via], host)
	}
}

func (o *Operator) recentHosts() (*sightings, error) {
	seen := &sightings{hosts: map[fsop.FrontEnd][]netip.Addr{}, roots: map[fsop.FrontEnd][]netip.Addr{}}
	head, err := invoke[*fsop.GetAuditLogResult](o, &fsop.GetAuditLog{})
	if err != nil {
		return nil, err
	}
	if head.Status != fsop.OK { // this key may read neither the audit log nor the list of locks
		return seen, nil
	}
	seen.audited = head.AuditLog.Settings.On
	since := fsop.Time(time.Now().AddDate(0, 0, -recentDays).UnixNano())
	_, err = audit.Search(o.Ask, audit.Query{Since: since, NoPaths: true, Wants: func(*audit.Entry) bool { return true }}, func(e *audit.Entry) error {
		note(seen.hosts, fsop.FrontEnd(e.Source.ID), e.Machine)
		if e.UID == 0 {
			note(seen.roots, fsop.FrontEnd(e.Source.ID), e.Machine)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("looking for client hosts in the audit log: %w", err)
	}
	locks, err := audit.Locks(o.Ask, "")
	if err != nil {
		return nil, fmt.Errorf("looking for client hosts with locks: %w", err)
	}
	for _, l := range locks {
		note(seen.hosts, l.Front, l.Machine)
	}
	return seen, nil
}

// hostNames returns hosts as --keep-hosts takes them. It leaves out the keys of revoked machines.
func hostNames(policy []fsop.Export, hosts []netip.Addr) (names []string) {
	slices.SortFunc(hosts, netip.Addr.Compare)
	machines := exports.Certified(policy)
	for _, host := range hosts {
		i := slices.IndexFunc(machines, func(m fsop.Machine) bool { return m.Key == host })
		if i >= 0 {
			names = append(names, machines[i].Name)
		} else if !fsop.IsKeyAddress(host) {
			names = append(names, host.String())
		}
	}
	return names
}

// Upgrade signs a decision that is Needed, and returns the new policy with its version.
func (o *Operator) Upgrade(u *Upgrade) (*config.ExportPolicy, error) {
	version, err := o.sendPolicy("the new policy", &u.command)
	return exports.Policy(o.Cluster, &fsop.Policy{Version: version, Exports: u.command.Exports}), err
}
