package exports

import (
	"net/netip"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/replica/config"
)

// The functions of this file give rights to the hosts that a command names, and change nobody else's.

// Allow returns exports in which the machines of wanted have its rights in its directory, through its
// front ends. Its Machines must be networks. A smaller network with an entry of its own keeps that.
func Allow(exports []fsop.Export, wanted fsop.Export) []fsop.Export {
	out := exportedByItself(exports, wanted.Path)
	for _, f := range wanted.FrontEnds {
		before := map[int][]string{} // the networks that must come before an entry
		for _, network := range wanted.Machines {
			i := firstCovering(out, wanted.Path, f, network)
			if i == len(out) || !sameRights(&out[i], &wanted) {
				before[i] = append(before[i], network)
			}
		}
		for i := len(out); i >= 0; i-- {
			if before[i] != nil {
				out = place(out, i, forCallers(wanted, f, before[i]))
			}
		}
	}
	return out
}

func forCallers(e fsop.Export, f fsop.FrontEnd, machines []string) fsop.Export {
	e.FrontEnds = []fsop.FrontEnd{f}
	e.Machines = machines
	return e
}

// exportedByItself returns a copy of exports in which a directory has entries of its own, if an
// export lies above it. Everybody keeps their rights.
func exportedByItself(exports []fsop.Export, dir string) []fsop.Export {
	out, above := slices.Clone(exports), Above(exports, dir)
	for _, e := range exports {
		if e.Path == above && above != dir {
			e.Path = dir
			out = append(out, e)
		}
	}
	return out
}

// firstCovering returns the first entry of a directory that is for a whole network at a front end;
// len(exports) if there is none.
func firstCovering(exports []fsop.Export, dir string, f fsop.FrontEnd, network string) int {
	inner := netip.MustParsePrefix(network)
	covers := func(outer netip.Prefix) bool { return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr()) }
	for i := range exports {
		e := &exports[i]
		if e.Path == dir && serves(e, f) && slices.ContainsFunc(networksOf(e), covers) {
			return i
		}
	}
	return len(exports)
}

func networksOf(e *fsop.Export) []netip.Prefix {
	return newPolicy([]fsop.Export{{Machines: spelledOut(e.Machines)}}).networks[0]
}

func overlap(a, b *fsop.Export) bool {
	others := networksOf(b)
	return slices.ContainsFunc(networksOf(a), func(n netip.Prefix) bool { return slices.ContainsFunc(others, n.Overlaps) })
}

// place makes an entry for one front end count as if it stood at an index. A policy has few entries,
// so it joins another where that changes nobody's rights. Later entries lose its callers, whose
// old rights would otherwise return if somebody deleted it.
func place(exports []fsop.Export, at int, e fsop.Export) []fsop.Export {
	f := e.FrontEnds[0]
	out := slices.Clone(exports[:at])
	for _, later := range exports[at:] {
		if later.Path == e.Path && slices.Equal(later.Machines, e.Machines) && slices.Contains(later.FrontEnds, f) {
			later.FrontEnds = withoutFrontEnd(later.FrontEnds, f)
			if len(later.FrontEnds) == 0 {
				continue
			}
		}
		if later.Path == e.Path && slices.Equal(later.FrontEnds, e.FrontEnds) && len(later.Machines) > 0 && len(Certified([]fsop.Export{e})) == 0 {
			later.Machines = slices.DeleteFunc(slices.Clone(later.Machines), func(m string) bool { return slices.Contains(e.Machines, m) })
			if len(later.Machines) == 0 {
				continue
			}
		}
		out = append(out, later)
	}
	for i := range slices.Backward(out[:at]) {
		earlier := &out[i]
		if earlier.Path != e.Path {
			continue
		}
		if join(earlier, &e) {
			return out
		}
		if serves(earlier, f) && overlap(earlier, &e) {
			break
		}
	}
	return slices.Insert(out, at, e)
}

// join adds the callers of an entry for one front end to another with the same rights, if that
// admits nobody else.
func join(into, e *fsop.Export) bool {
	plainNetworks := func(x *fsop.Export) bool {
		return len(x.Machines) > 0 && !isOwnHost(x.Machines) && len(Certified([]fsop.Export{*x})) == 0
	}
	switch {
	case !sameRights(into, e), len(into.FrontEnds) == 0:
		return false
	case slices.Equal(into.Machines, e.Machines) && slices.Contains(into.FrontEnds, e.FrontEnds[0]):
		return true
	case slices.Equal(into.Machines, e.Machines) && len(into.FrontEnds) < fsop.ExportListMax && !bindsToUser(e):
		into.FrontEnds = append(withoutFrontEnd(into.FrontEnds, fsop.NoFrontEnd), e.FrontEnds...)
		return true
	case slices.Equal(into.FrontEnds, e.FrontEnds) && plainNetworks(into) && plainNetworks(e) && len(into.Machines)+len(e.Machines) <= fsop.ExportListMax:
		into.Machines = slices.Concat(into.Machines, e.Machines)
		return true
	}
	return false
}

func withoutFrontEnd(list []fsop.FrontEnd, id fsop.FrontEnd) []fsop.FrontEnd {
	return slices.DeleteFunc(slices.Clone(list), func(f fsop.FrontEnd) bool { return f == id })
}

// OwnRights returns the entry that applies to a front end's own host in a directory; nil if it is refused.
func OwnRights(exports []fsop.Export, f fsop.FrontEnd, dir string) *fsop.Export {
	return newPolicy(exports).applying(dir, f, fsop.Loopback)
}

// Squashed returns rights with the squashing that a command's flag names. Without the flag, root is
// squashed, and stricter rights stay as they are.
func Squashed(e fsop.Export, flag string) fsop.Export {
	wanted := squashes[flag]
	if flag == "" {
		wanted = max(e.Squash, fsop.SquashRoot)
	}
	rootIsAnonymous := e.AnonUID == 0 || e.AnonGID == 0
	if wanted == e.Squash && (!rootIsAnonymous || bindsToUser(&e)) {
		return e
	}
	e.Squash = wanted
	e.AnonUID, e.AnonGID = 0, 0
	if wanted != fsop.SquashNone {
		e.AnonUID, e.AnonGID = config.Nobody, config.Nobody
	}
	return e
}

// Serves reports whether some hosts of a network may use an export through a front end. Its own
// host counts only for a network on loopback.
func Serves(exports []fsop.Export, f fsop.FrontEnd, network string) bool {
	loopback := netip.MustParsePrefix(network).Addr().IsLoopback()
	return slices.ContainsFunc(exports, func(e fsop.Export) bool {
		return serves(&e, f) && (loopback || !isOwnHost(e.Machines)) && overlap(&e, &fsop.Export{Machines: []string{network}})
	})
}

// Share admits networks that some front ends do not serve as a whole yet. They get what each front
// end's own host has, with the squashing of a flag.
func Share(exports []fsop.Export, frontEnds []fsop.FrontEnd, networks []string, squash string) []fsop.Export {
	out := exports
	for _, f := range frontEnds {
		missing := slices.DeleteFunc(slices.Clone(networks), func(network string) bool {
			return slices.ContainsFunc(Paths(exports), func(dir string) bool { return firstCovering(exports, dir, f, network) < len(exports) })
		})
		for _, dir := range Paths(exports) {
			own := OwnRights(exports, f, dir)
			if own == nil || len(missing) == 0 {
				continue
			}
			rights := *own
			if own.Squash != fsop.SquashAll {
				rights = Squashed(rights, squash)
			}
			out = Allow(out, forCallers(rights, f, missing))
		}
	}
	return out
}

// Resquash gives networks that some front ends serve the squashing of a flag. If a network has root's
// rights in one directory, an operator has chosen the others, so that none is widened then.
func Resquash(exports []fsop.Export, frontEnds []fsop.FrontEnd, networks []string, squash string) []fsop.Export {
	out := exports
	for _, f := range frontEnds {
		for _, network := range withParts(exports, f, networks, squash) {
			var current []fsop.Export
			for _, dir := range Paths(exports) {
				i := firstCovering(exports, dir, f, network)
				if i < len(exports) && exports[i].Squash != fsop.SquashAll {
					current = append(current, exports[i])
				}
			}
			hasRoot := slices.ContainsFunc(current, func(e fsop.Export) bool { return e.Squash == fsop.SquashNone })
			if hasRoot && squash == config.SquashNone {
				continue
			}
			for _, e := range current {
				out = Allow(out, forCallers(Squashed(e, squash), f, []string{network}))
			}
		}
	}
	return out
}

// withParts returns networks, and then the smaller ones in them that a front end's entries name. A flag
// that squashes is for those, too, but one that gives root's rights is not.
func withParts(exports []fsop.Export, f fsop.FrontEnd, networks []string, squash string) []string {
	all := slices.Clone(networks)
	for _, e := range exports {
		if squash == config.SquashNone || !serves(&e, f) {
			continue
		}
		for _, m := range fsop.Machines(e.Machines) {
			isPart := m.IsNetwork() && slices.Contains(common(m.Entries, networks), m.Name)
			if isPart && !slices.Contains(all, m.Name) && !slices.Contains(fsop.OwnHost(), m.Name) {
				all = append(all, m.Name)
			}
		}
	}
	return all
}

// Restore returns exports in which a host has at a front end what it had by earlier ones.
func Restore(exports, earlier []fsop.Export, f fsop.FrontEnd, host netip.Addr) []fsop.Export {
	p := newPolicy(earlier)
	for _, dir := range Paths(earlier) {
		if had := p.applying(dir, f, host); had != nil {
			exports = Allow(exports, forCallers(*had, f, []string{netip.PrefixFrom(host, host.BitLen()).String()}))
		}
	}
	return exports
}

// WithoutNetwork returns exports that do not name a network. Each of its directories must have other entries.
func WithoutNetwork(exports []fsop.Export, network string) (out []fsop.Export) {
	for _, e := range exports {
		named := slices.Contains(e.Machines, network)
		e.Machines = slices.DeleteFunc(slices.Clone(e.Machines), func(m string) bool { return m == network })
		if !named || len(e.Machines) > 0 {
			out = append(out, e)
		}
	}
	return out
}

// OnlyHosts returns exports that admit no other hosts than each front end's own, those in some
// networks, and some machines with certificates. dropped names the others. Nobody gains a right,
// because a host that stays keeps all its entries.
func OnlyHosts(exports []fsop.Export, networks, machines []string) (out []fsop.Export, dropped []string) {
	out = slices.Clone(exports)
	allowed := slices.Concat(fsop.OwnHost(), networks)
	named := slices.DeleteFunc(Certified(exports), func(m fsop.Machine) bool { return !slices.Contains(machines, m.Name) })
	for i := range out {
		var left []string
		for _, m := range named {
			entry := fsop.ExportEntry{Machines: out[i].Machines}
			if entry.Admits(m.Key) && !slices.Contains(out[i].Machines, m.Entries[0]) { // as one of everybody
				left = append(left, m.Entries...)
			}
		}
		for _, m := range fsop.Machines(spelledOut(out[i].Machines)) {
			kept := m.Entries
			switch {
			case m.IsNetwork():
				kept = common(m.Entries, allowed)
			case m.Key.IsValid() && !slices.Contains(machines, m.Name):
				kept = nil
			}
			if !slices.Contains(kept, m.Entries[0]) && !slices.Contains(dropped, m.Name) {
				dropped = append(dropped, m.Name)
			}
			left = append(left, kept...)
		}
		if len(left) == 0 {
			left = []string{fsop.NoMachine}
		}
		out[i].Machines = left
	}
	return Prune(out), dropped
}
