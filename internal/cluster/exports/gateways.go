package exports

import (
	"cmp"
	"net"
	"net/netip"
	"slices"

	"bfsd/fsstate"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/core/fsop"
	"bfsd/replica/config"
)

// An export for all gateways names each of them. So it changes when a gateway is added or removed.

// Admit returns exports in which a new gateway, id, may do what all other gateways may do, and no more: for each directory it is
// named beside the gateway with the fewest rights there. If there are no gateways, it takes the place of the last one, which the
// exports still name. An export with more gateways than fit into one entry has several.
func Admit(exports []fsstate.Export, gateways []fsstate.FrontEnd, id fsstate.FrontEnd) (out []fsstate.Export) {
	var named []fsstate.FrontEnd
	for _, e := range exports {
		named = append(named, e.FrontEnds...)
	}
	if slices.Contains(named, id) {
		return exports // an interrupted attempt has admitted it
	}
	// A machine with a certificate was admitted for certain front ends, not for all gateways.
	apart := onlyCertified
	if len(gateways) == 0 {
		apart = func(*fsstate.Export) bool { return false }
		gateways = slices.DeleteFunc(named, func(f fsstate.FrontEnd) bool { return f < fsstate.FirstGateway || f == fsstate.NoFrontEnd })
	}
	p := newPolicy(exports)
	shared := p.where(func(i int) bool { return !apart(&exports[i]) })
	models := map[string]fsstate.FrontEnd{} // of each path
	for _, e := range exports {
		model, known := models[e.Path]
		if !known {
			model = p.least(p.at(e.Path)&shared, gateways, id)
			models[e.Path] = model
		}
		out = append(out, e)
		switch {
		case apart(&e), !slices.Contains(e.FrontEnds, model):
		case len(e.FrontEnds) < fsstate.ExportListMax:
			out[len(out)-1].FrontEnds = append(slices.Clone(e.FrontEnds), id)
		default:
			e.FrontEnds = []fsstate.FrontEnd{id}
			out = append(out, e)
		}
	}
	return out
}

// least returns the gateway that may do no more by the exports of a directory than any other. It returns id if there is none, or if
// id may do as much without being named.
func (p *policy) least(here uint64, gateways []fsstate.FrontEnd, id fsstate.FrontEnd) fsstate.FrontEnd {
	from := p.origins()
	noMore := func(a, b fsstate.FrontEnd) bool {
		a1, b1 := here&p.through(a), here&p.through(b)
		return !slices.ContainsFunc(from, func(set uint64) bool { return !givesNoMore(p.first(a1&set), p.first(b1&set)) })
	}
	least := id
	for _, g := range gateways {
		if least == id || noMore(g, least) {
			least = g // of equal ones the last, whose list has room
		}
	}
	if noMore(least, id) || slices.ContainsFunc(gateways, func(g fsstate.FrontEnd) bool { return !noMore(least, g) }) {
		return id
	}
	return least
}

// Dismiss returns exports without a front end. A directory that no other one may use stays exported, to nobody: otherwise it
// would belong to the exported directory above it, whose clients could then use it. Machines with certificates keep their entries,
// which alone know their keys.
func Dismiss(exports []fsstate.Export, id fsstate.FrontEnd) (out []fsstate.Export) {
	for _, e := range exports {
		if slices.Contains(e.FrontEnds, id) {
			e.FrontEnds = slices.DeleteFunc(slices.Clone(e.FrontEnds), func(f fsstate.FrontEnd) bool { return f == id })
			if len(e.FrontEnds) == 0 {
				exported := slices.ContainsFunc(out, func(before fsstate.Export) bool { return before.Path == e.Path })
				if exported && len(Certified([]fsstate.Export{e})) == 0 {
					continue
				}
				e.FrontEnds = []fsstate.FrontEnd{fsstate.NoFrontEnd}
			}
		}
		out = append(out, e)
	}
	return out
}

// ForGateways closes the replicas' own front ends, except to NFS clients on the given networks. The gateways keep what they may
// do.
func ForGateways(exports []config.Export, gateways, networks []string) (closed []config.Export) {
	for _, e := range exports {
		before, clients := len(closed), e
		clients.Machines = common(e.Machines, networks)
		if len(e.FrontEnds) == 0 {
			for names := range slices.Chunk(gateways, fsstate.ExportListMax) {
				e.FrontEnds = names
				closed = append(closed, e)
			}
		} else {
			e.FrontEnds = slices.DeleteFunc(slices.Clone(e.FrontEnds), config.IsReplica)
			clients.FrontEnds = slices.DeleteFunc(slices.Clone(clients.FrontEnds), func(name string) bool { return !config.IsReplica(name) })
			if len(e.FrontEnds) > 0 {
				closed = append(closed, e)
			}
			if len(clients.FrontEnds) == 0 {
				continue
			}
		}
		if len(clients.Machines) > 0 {
			closed = append(closed, clients)
		}
		if len(closed) == before { // the directory must not belong to the one above
			e.FrontEnds = []string{config.NoFrontEndName}
			closed = append(closed, e)
		}
	}
	return closed
}

// common returns the networks that are in both lists; an empty machines stands for all. Machines with certificates
// stay, as they are in no network.
func common(machines, networks []string) (both []string) {
	if len(machines) == 0 {
		return networks
	}
	for _, item := range fsop.Machines(machines) {
		if !item.IsNetwork() {
			both = append(both, item.Entries...)
			continue
		}
		a := item.Entries[0]
		for _, b := range networks {
			m, _ := config.Network(a)
			n, _ := config.Network(b)
			switch {
			case !m.Overlaps(n):
			case m.Bits() > n.Bits():
				both = append(both, a)
			default:
				both = append(both, b)
			}
		}
	}
	return both
}

// A replica's own NFS address needs no key: any client that reaches it can act as any user. So on a network it serves
// nobody until an operator allows some clients.

// Initial are the exports of a new cluster. If its replicas are on a network, that is everything, for the gateways
// through their own front ends and for NFS clients on the given networks through any. They are nil, which means
// everything for everybody, if all replicas are on loopback and no networks are given.
func Initial(replicas []config.Addresses, gateways, networks []string) []config.Export {
	exposed := slices.ContainsFunc(replicas, func(a config.Addresses) bool { return onNetwork(a.NFS, a.Listen) })
	if !exposed && len(networks) == 0 {
		return nil
	}
	return ForGateways([]config.Export{{Path: "/"}}, gateways, networks)
}

// Exposes reports whether a file system that moves from an old cluster to a new one becomes reachable over the network at the
// replicas' own NFS addresses. Its exports may rely on that only this machine's users reach them.
func Exposes(old, now *config.Cluster) bool {
	exposed := func(r config.Replica) bool { return onNetwork(r.NFS, r.Listen) }
	return slices.ContainsFunc(now.Replicas, exposed) && !slices.ContainsFunc(old.Replicas, exposed)
}

// onNetwork reports whether other machines may reach a replica's address. The replica listens at own, or at addr if that
// is "".
func onNetwork(addr, own string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && !listen.IsLoopback(cmp.Or(own, host))
}

// OpenReplicas are the replicas whose NFS address lets anybody on the network use some export.
func OpenReplicas(cluster *config.Cluster, exports []fsstate.Export) (ids []uint32) {
	for _, r := range cluster.Replicas {
		if onNetwork(r.NFS, r.Listen) && AdmitsAll(exports, fsstate.FrontEnd(r.ID)) {
			ids = append(ids, uint32(r.ID))
		}
	}
	return ids
}

// ThroughReplicas reports whether some export can be used at a replica's own NFS address.
func ThroughReplicas(exports []config.Export) bool {
	return slices.ContainsFunc(exports, func(e config.Export) bool {
		return len(e.FrontEnds) == 0 || slices.ContainsFunc(e.FrontEnds, config.IsReplica)
	})
}

// AdmitsAll reports whether every machine that reaches a front end may use some export.
func AdmitsAll(exports []fsstate.Export, via fsstate.FrontEnd) bool {
	return slices.ContainsFunc(exports, func(e fsstate.Export) bool {
		return serves(&e, via) && forEverybody(&e)
	})
}

// forEverybody reports whether an export is for all IPv4 or all IPv6 addresses.
func forEverybody(e *fsstate.Export) bool {
	p := newPolicy([]fsstate.Export{*e})
	for _, first := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		// A network that is not in the list would begin at the first address, or behind a network in the list.
		missing := func(a netip.Addr) bool { return a.IsValid() && a.Is4() == first.Is4() && p.from(a) == 0 }
		if !missing(first) && !slices.ContainsFunc(addresses(p.networks), missing) {
			return true
		}
	}
	return false
}
