package exports

import (
	"errors"
	"maps"
	"math/bits"
	"net/netip"
	"slices"

	"bfsd/fsstate/fsop"
)

// Releases before fsop.LevelClosed wrote three kinds of entries that may give more than anybody meant:
//
//	without machines                    for every host; now for the front end's own
//	with networks, without front ends   for every gateway that claims such an address; now for the replicas
//	bound to a user, several gateways   for all of them; now for the first
//
// Only an operator knows which were meant. The decision is an ordinary policy without such entries,
// which means the same to every release, so that the rise of the level itself locks nobody out.

// Undecided reports whether a policy has an entry of those kinds.
func Undecided(exports []fsop.Export) bool {
	return slices.ContainsFunc(exports, func(e fsop.Export) bool {
		return len(e.Machines) == 0 || trustsAddresses(&e) || sharesUser(&e)
	})
}

func trustsAddresses(e *fsop.Export) bool {
	hasNetwork := slices.ContainsFunc(fsop.Machines(e.Machines), fsop.Machine.IsNetwork)
	return len(e.FrontEnds) == 0 && hasNetwork && !isOwnHost(e.Machines) && !forEverybody(e)
}

func sharesUser(e *fsop.Export) bool {
	return bindsToUser(e) && !onlyCertified(e) && len(withFirstClient(e.FrontEnds)) < len(e.FrontEnds)
}

// withFirstClient returns a list of front ends without its later gateways.
func withFirstClient(list []fsop.FrontEnd) []fsop.FrontEnd {
	first := slices.IndexFunc(list, isClient)
	return slices.DeleteFunc(slices.Clone(list), func(f fsop.FrontEnd) bool { return isClient(f) && f != list[first] })
}

// StillUndecided returns an edited policy in which the entries for everybody lack machines again, as
// they did before. Files show those spelled out, and setting such a file must not count as a decision.
func StillUndecided(before, after []fsop.Export) []fsop.Export {
	out := slices.Clone(after)
	for i := range out {
		wasOpen := func(e fsop.Export) bool { return e.Path == Above(before, out[i].Path) && len(e.Machines) == 0 }
		if slices.Equal(out[i].Machines, fsop.Everybody()) && slices.ContainsFunc(before, wasOpen) {
			out[i].Machines = nil
		}
	}
	return out
}

// Decision says who keeps the rights that undecided entries give.
type Decision struct {
	FrontEnds []fsop.FrontEnd            // all replicas and gateways of the cluster
	Keep      map[fsop.FrontEnd][]string // hosts, as in Export.Machines
}

var errNoDecision = errors.New("the export policy would have too many entries, or one for several gateways that is bound to a user: simplify it with bfsd export-policy set")

// Decide returns exports without undecided entries. Nobody gains a right by it.
func Decide(exports []fsop.Export, d Decision) ([]fsop.Export, error) {
	var out []fsop.Export
	for _, e := range exports {
		out = append(out, d.replace(e)...)
	}
	for found := true; found && len(out) <= fsop.ExportsMax; {
		out, found = d.endGain(exports, out)
	}
	if len(out) > fsop.ExportsMax || Undecided(out) {
		return nil, errNoDecision
	}
	return out, nil
}

// replace returns the entries that stand for one.
func (d Decision) replace(e fsop.Export) []fsop.Export {
	if !Undecided([]fsop.Export{e}) {
		return []fsop.Export{e}
	}
	narrow := e
	var certified []string
	switch {
	case trustsAddresses(&e):
		narrow.FrontEnds = slices.DeleteFunc(slices.Clone(d.FrontEnds), isClient)
		for _, m := range Certified([]fsop.Export{e}) {
			certified = append(certified, m.Entries...)
		}
	case sharesUser(&e):
		narrow.FrontEnds = withFirstClient(e.FrontEnds)
	}
	if len(e.Machines) == 0 {
		narrow.Machines = fsop.OwnHost()
	}
	out := []fsop.Export{narrow}
	if certified != nil { // no gateway gains by claiming a key
		out = append(out, e)
		out[1].Machines = certified
	}
	for _, f := range slices.Sorted(maps.Keys(d.Keep)) {
		kept := common(e.Machines, d.Keep[f])
		if serves(&narrow, f) {
			kept = slices.DeleteFunc(slices.Clone(kept), func(m string) bool { return len(e.Machines) > 0 || slices.Contains(narrow.Machines, m) })
		}
		if serves(&e, f) && len(kept) > 0 {
			out = place(out, len(out), forCallers(e, f, kept))
		}
	}
	return out
}

// endGain finds callers who have lost an entry, and fall back on one that gives them more. It takes
// them out of that one, and reports whether it has found any.
func (d Decision) endGain(before, after []fsop.Export) (_ []fsop.Export, found bool) {
	old, now := newPolicy(before), newPolicy(after)
	all := everyone(old, now)
	for _, dir := range Paths(before) {
		oldHere, nowHere := old.at(dir), now.at(dir)
		for _, c := range all {
			if !givesNoMore(now.first(c.after&nowHere), old.first(c.before&oldHere)) {
				i := bits.TrailingZeros64(c.after & nowHere)
				return slices.Concat(after[:i], d.without(after[i], c.frontEnd, c.machine), after[i+1:]), true
			}
		}
	}
	return after, false
}

// without returns the entries that stand for one, except for a host's networks at a front end.
func (d Decision) without(e fsop.Export, f fsop.FrontEnd, host netip.Addr) []fsop.Export {
	others := e
	if len(e.FrontEnds) == 0 {
		others.FrontEnds = d.FrontEnds
	}
	var left []string
	for _, m := range fsop.Machines(e.Machines) {
		if netip.MustParsePrefix(m.Entries[0]).Contains(host) {
			left = append(left, common(m.Entries[:1], d.Keep[f])...)
		} else {
			left = append(left, m.Entries...)
		}
	}
	isKnown := slices.Contains(others.FrontEnds, f)
	others.FrontEnds = withoutFrontEnd(others.FrontEnds, f)
	if len(others.FrontEnds) == 0 {
		others.FrontEnds = []fsop.FrontEnd{fsop.NoFrontEnd}
	}
	if !isKnown || len(left) == 0 {
		return []fsop.Export{others}
	}
	return []fsop.Export{others, forCallers(e, f, left)}
}

// Change compares the rights of callers under two policies with the same directories.
type Change struct{ old, now *policy }

// Compare returns the change from one policy to another.
func Compare(before, after []fsop.Export) Change {
	return Change{newPolicy(before), newPolicy(after)}
}

// Loses reports whether a host loses a right at a front end.
func (c Change) Loses(f fsop.FrontEnd, host netip.Addr) bool {
	return slices.ContainsFunc(Paths(c.old.exports), func(dir string) bool {
		return !givesNoMore(c.old.applying(dir, f, host), c.now.applying(dir, f, host))
	})
}

// Closes reports whether any host but its own loses a right at a front end.
func (c Change) Closes(f fsop.FrontEnd) bool {
	return slices.ContainsFunc(addresses(slices.Concat(c.old.networks, c.now.networks)), func(host netip.Addr) bool {
		return !host.IsLoopback() && c.Loses(f, host)
	})
}

// ServesOthers reports whether any host but its own may use a front end.
func ServesOthers(exports []fsop.Export, f fsop.FrontEnd) bool {
	p := newPolicy(exports)
	return slices.ContainsFunc(addresses(p.networks), func(host netip.Addr) bool {
		return !host.IsLoopback() && p.through(f)&p.from(host) != 0
	})
}
