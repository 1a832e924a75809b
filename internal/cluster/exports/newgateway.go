package exports

import (
	"slices"

	"bfsd/fsstate/fsop"
)

// Grant is what a command names for a new gateway. Its zero value is that of a command without flags.
type Grant struct {
	Dirs     []string      // that the gateway's own host may use
	Like     fsop.FrontEnd // the gateway whose rights it gets; 0: none
	ReadOnly bool
	Squash   string // as for Squashed
}

// AddGateway returns exports in which a new gateway, id, has what a command grants. If that names
// nothing and the policy has a single directory, the gateway's own host gets what those of all its
// peers have there. Entries without front ends apply to it as to all, but within the grant's limits.
func AddGateway(exports []fsop.Export, peers []fsop.FrontEnd, id fsop.FrontEnd, g Grant) []fsop.Export {
	out := Dismiss(exports, id) // an interrupted command may have named other rights
	if g.Like != 0 {
		out = Admit(out, []fsop.FrontEnd{g.Like}, id)
	}
	out = g.limit(out, id)
	for _, dir := range g.Dirs {
		out = Allow(out, g.rights(fsop.Export{Path: dir}, id))
	}
	dirs := Paths(exports)
	if len(g.Dirs) > 0 || g.Like != 0 || len(dirs) != 1 {
		return out
	}
	least := leastOwnRights(exports, peers, dirs[0])
	if least == nil || bindsToUser(least) {
		return out
	}
	wanted := g.rights(*least, id)
	if givesNoMore(&wanted, OwnRights(out, id, dirs[0])) {
		return out
	}
	return Allow(out, wanted)
}

// rights returns an entry with the grant's flags, for a gateway's own host.
func (g Grant) rights(e fsop.Export, id fsop.FrontEnd) fsop.Export {
	e.ReadOnly = e.ReadOnly || g.ReadOnly
	return forCallers(Squashed(e, g.Squash), id, fsop.OwnHost())
}

// limit puts a stricter entry for a gateway before each one that gives it more than the grant's flags.
func (g Grant) limit(exports []fsop.Export, id fsop.FrontEnd) []fsop.Export {
	for i := len(exports) - 1; i >= 0; i-- {
		e := exports[i]
		if !serves(&e, id) || onlyCertified(&e) {
			continue
		}
		stricter := e
		if squashed := Squashed(e, g.Squash); givesNoMore(&squashed, &e) {
			stricter = squashed
		}
		stricter.ReadOnly = e.ReadOnly || g.ReadOnly
		if !sameRights(&stricter, &e) {
			exports = place(exports, i, forCallers(stricter, id, e.Machines))
		}
	}
	return exports
}

// leastOwnRights returns the rights of the gateway whose own host may do no more in a directory than
// that of any other; nil if there is no such gateway, or it is refused.
func leastOwnRights(exports []fsop.Export, gateways []fsop.FrontEnd, dir string) *fsop.Export {
	p := newPolicy(exports)
	var all []*fsop.Export
	for _, g := range gateways {
		all = append(all, p.applying(dir, g, fsop.Loopback))
	}
	for _, least := range all {
		if !slices.ContainsFunc(all, func(other *fsop.Export) bool { return !givesNoMore(least, other) }) {
			return least
		}
	}
	return nil
}

// SpellOut returns exports whose entries for all front ends name those of today instead. A command
// that names a new gateway's directories needs that, or the gateway would get the others, too.
func SpellOut(exports []fsop.Export, frontEnds []fsop.FrontEnd) (out []fsop.Export) {
	for _, e := range exports {
		if len(e.FrontEnds) > 0 {
			out = append(out, e)
			continue
		}
		for some := range slices.Chunk(frontEnds, fsop.ExportListMax) {
			e.FrontEnds = some
			out = append(out, e)
		}
	}
	return out
}

// Former returns the gateways that exports name, but that are not among the members. The exports keep
// the last one that was removed, so that the next has a peer.
func Former(exports []fsop.Export, members []fsop.FrontEnd) []fsop.FrontEnd {
	return slices.DeleteFunc(namedIn(exports), func(f fsop.FrontEnd) bool { return !isClient(f) || slices.Contains(members, f) })
}

func isClient(f fsop.FrontEnd) bool { return f >= fsop.FirstGateway && f != fsop.NoFrontEnd }
