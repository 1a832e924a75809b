package doctor

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// looseExports warns of entries that give rights by accident. Releases up to 0.10 have written
// such entries, and only the operator knows whether they are meant.
func (x *examination) looseExports(report Report) {
	loose := report.looseExports(x.cluster.F())
	// Entries for any front end come first: a gateway that loses another entry would fall back on them.
	slices.SortStableFunc(loose, func(a, b observe.LooseExport) int { return len(a.FrontEnds) - len(b.FrontEnds) })
	for _, e := range loose {
		about := fmt.Sprintf("entry %d of the export policy", e.Entry)
		if len(e.FrontEnds) == 0 {
			advice := "If those client hosts mount only the replicas, run this; otherwise add the gateways that they mount:\n" +
				x.restrictCommand(e.Entry, exports.ReplicaNames(x.cluster.N()))
			x.find(Warning, about, advice, "it has machines but no front_ends, so every gateway and operator can use it, by claiming one of those addresses")
			continue
		}
		var all, kept []string
		keepsGateway := false
		for _, id := range e.FrontEnds {
			name := x.cluster.FrontEndName(wire.ClientID(id))
			all = append(all, name)
			isGateway := wire.ClientID(id) >= config.FirstGateway
			if !isGateway || !keepsGateway { // gateway add has appended the later ones
				kept = append(kept, name)
			}
			keepsGateway = keepsGateway || isGateway
		}
		advice := "If all of them belong to that user, give each an entry of its own with bfsd export-policy set. To keep only the first gateway, run:\n" +
			x.restrictCommand(e.Entry, kept)
		x.find(Warning, about, advice, "every account that uses %s acts as one and the same user, and reads that user's private files", strings.Join(all, " or "))
	}
}

func (x *examination) restrictCommand(entry int, frontEnds []string) string {
	return fmt.Sprintf("%s export-policy restrict %d --front-end %s --config %s",
		terminal.OwnName(), entry, terminal.Quote(strings.Join(frontEnds, ",")), terminal.Quote(x.Config))
}

// looseExports returns those that f+1 replicas, so at least one correct one, describe alike.
func (s Report) looseExports(f int) (agreed []observe.LooseExport) {
	for i := range s.Replicas {
		said := s.Replicas[i].LooseExports
		for _, e := range said[:min(len(said), observe.LooseExportsMax)] {
			same := func(other observe.LooseExport) bool {
				return other.Entry == e.Entry && slices.Equal(other.FrontEnds, e.FrontEnds)
			}
			witnesses := s.where(func(r *Replica) bool { return slices.ContainsFunc(r.LooseExports, same) })
			if len(witnesses) > f && !slices.ContainsFunc(agreed, same) {
				agreed = append(agreed, e)
			}
		}
	}
	return agreed
}
