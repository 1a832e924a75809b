package admin

import (
	"net/netip"
	"slices"

	"bfsd/fsstate/fsop"
)

// onlyRevokes reports whether a policy differs from the one before only in that it lacks some
// machines with certificates, and some removed gateways. Nobody else's rights change then.
func onlyRevokes(before, after []fsop.Export, removed []fsop.FrontEnd) bool {
	if _, err := fsop.CheckPolicy(&fsop.Policy{Exports: after}); err != nil {
		return false
	}
	// A directory that is no longer exported belongs to the one above it. The order decides about
	// hard-linked files.
	if !slices.Equal(exportedPaths(before), exportedPaths(after)) {
		return false
	}
	// In a command, an empty list of machines means something else than in a stored policy.
	if slices.ContainsFunc(after, func(e fsop.Export) bool { return len(e.Machines) == 0 }) {
		return false
	}
	staying := certifiedKeys(after...)
	revoked := slices.DeleteFunc(certifiedKeys(before...), func(key netip.Addr) bool { return slices.Contains(staying, key) })
	left := inEffect(after, revoked, removed)
	return fsop.Alike(inEffect(before, revoked, removed), left) && !fallsThrough(before, left, revoked)
}

func exportedPaths(exports []fsop.Export) (paths []string) {
	for _, e := range exports {
		if !slices.Contains(paths, e.Path) {
			paths = append(paths, e.Path)
		}
	}
	return paths
}

// certifiedKeys returns the keys of the machines with certificates.
func certifiedKeys(exports ...fsop.Export) (keys []netip.Addr) {
	for _, e := range exports {
		for _, m := range fsop.Machines(e.Machines) {
			if m.Key.IsValid() {
				keys = append(keys, m.Key)
			}
		}
	}
	return keys
}

// inEffect returns the entries that admit somebody, without the revoked machines and gateways.
func inEffect(exports []fsop.Export, revoked []netip.Addr, removed []fsop.FrontEnd) (left []fsop.Export) {
	isGone := func(id fsop.FrontEnd) bool { return id == fsop.NoFrontEnd || slices.Contains(removed, id) }
	for _, e := range exports {
		next := e
		next.Dir, next.Machines, next.FrontEnds = 0, nil, nil
		for _, m := range fsop.Machines(e.Machines) {
			if m.Name != fsop.NoMachineName && !slices.Contains(revoked, m.Key) {
				next.Machines = append(next.Machines, m.Entries...)
			}
		}
		for _, id := range e.FrontEnds {
			if !isGone(id) {
				next.FrontEnds = append(next.FrontEnds, id)
			}
		}
		emptied := (len(e.Machines) > 0 && next.Machines == nil) || (len(e.FrontEnds) > 0 && next.FrontEnds == nil)
		if !emptied {
			left = append(left, next)
		}
	}
	return left
}

// fallsThrough reports whether a revoked machine is in a network, such as ::/0, that one of its
// directories still admits. That entry may give it more than its own did.
func fallsThrough(before, left []fsop.Export, revoked []netip.Addr) bool {
	for _, own := range before {
		for _, key := range certifiedKeys(own) {
			admits := func(e fsop.Export) bool {
				entry := fsop.ExportEntry{Machines: e.Machines}
				return e.Path == own.Path && shareFrontEnd(&e, &own) && entry.Admits(key)
			}
			if slices.Contains(revoked, key) && slices.ContainsFunc(left, admits) {
				return true
			}
		}
	}
	return false
}

func shareFrontEnd(a, b *fsop.Export) bool {
	inBoth := func(id fsop.FrontEnd) bool { return slices.Contains(b.FrontEnds, id) }
	return len(a.FrontEnds) == 0 || len(b.FrontEnds) == 0 || slices.ContainsFunc(a.FrontEnds, inBoth)
}
