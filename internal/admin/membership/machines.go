package membership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/sizing"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// A group whose replicas all vote can still fail its users: by a lower durability, by small disks,
// or behind a firewall. In this file, planned are the answers from the addresses of s.next.

// checkDurability compares the operator's file with the replicas, because the state lacks that line.
func (s *survey) checkDurability(path string) error {
	said := map[config.Durability]int{}
	for i := range s.answers {
		said[config.Durability(s.answers[i].Durability)]++
	}
	for _, d := range []config.Durability{config.Disk, config.OS, config.Memory} {
		if said[d] > max(s.now.F(), said[s.now.Durability]) {
			return fmt.Errorf("%s has durability %s, and new replicas would get that, but the cluster runs with %s: correct that line, and compare [recovery] with a replica's cluster.toml, too",
				terminal.Quote(path), s.now.Durability, d)
		}
	}
	return nil
}

// misconfigured names the newcomers that must start again with another file. Each compares its
// file with the state that it has fetched, which counts from a checkpoint after the plan on (0: none).
func (s *survey) misconfigured(planned []doctor.Replica, checkpoint uint64) (faults []string) {
	for _, id := range s.next.newcomers() {
		switch a := &planned[id]; {
		case !a.Joins():
		case a.Durability != string(s.now.Durability):
			faults = append(faults, fmt.Sprintf("the new replica %d has durability %s instead of %s: restart it with this cluster.toml", id, terminal.Quote(a.Durability), s.now.Durability))
		case checkpoint > 0 && a.Stable >= checkpoint && len(a.Overruled) > 0:
			faults = append(faults, fmt.Sprintf("the file of the new replica %d differs from the cluster in %s: repeat this command, and restart that replica with this cluster.toml",
				id, strings.Join(a.Overruled, ", ")))
		}
	}
	return faults
}

// smallDisks names the replicas whose disks would leave the file system nearly full, and smaller
// than it is. Those that stay count only if they are more than f, and so would set the limit.
func (s *survey) smallDisks(planned []doctor.Replica) (faults []string) {
	var said []*observe.FileUse
	for i := range s.answers {
		if use := s.answers[i].Files; use != nil {
			said = append(said, use)
		}
	}
	use := observe.MedianUse(said, s.now.F())
	if use == nil {
		return nil
	}
	// Equal disks must pass, and replicas vote again only if their estimate changes by an eighth.
	needed := min(use.Bytes+use.Bytes/8, cmp.Or(use.DiskRoom-use.DiskRoom/8, use.BytesMax))
	var staying []string
	for id := range planned {
		disk := planned[id].Disk
		if !disk.KnowsFree() {
			continue
		}
		space := sizing.RoomFor(disk.FreeBytes+disk.Bytes, sizing.LogBytes(&s.now.Tunables))
		fault := fmt.Sprintf("the disk of replica %d at %s has space for %s of files beside its log, and needs it for %s: enlarge the disk, or delete files or snapshots",
			id, s.next[id].Peer, terminal.Size(space), terminal.Size(needed))
		switch {
		case space >= needed:
		case s.next[id].New:
			faults = append(faults, fault)
		case len(s.next) < s.now.N() && !s.excused(id):
			staying = append(staying, fault)
		}
	}
	if len(staying) > s.next.in(s.now).F() {
		faults = append(faults, staying...)
	}
	return faults
}

// lacksLink reports whether a running replica says that a gateway has no link to it.
func lacksLink(a *doctor.Replica, gateway uint32) bool {
	return a.Up && len(a.Gateways) < observe.GatewaysMax && !slices.ContainsFunc(a.Gateways, func(g observe.Gateway) bool { return g.ID == gateway })
}

// unreached describes, for each connected gateway, the replicas that blame picks for it.
func (s *survey) unreached(blame func(gateway uint32) []int) (faults []string) {
	connected := s.gateways()
	for _, gateway := range slices.Sorted(maps.Keys(connected)) {
		if len(connected[gateway]) <= s.now.F() {
			continue
		}
		for _, id := range blame(gateway) {
			faults = append(faults, fmt.Sprintf("gateway %s at %s does not reach replica %d at %s: open that port to it, or stop the gateway; "+
				"if the port is open, that replica may lie: add --despite %d",
				s.now.FrontEndName(wire.ClientID(gateway)), connected[gateway][0].Host, id, s.next[id].Peer, id))
		}
	}
	return faults
}

// gatewaysAtRisk names, before the change is submitted, the gateways that lack a link already, and whose other
// links to replicas that stay are no quorum. Gateways dial a newcomer only after that.
func (s *survey) gatewaysAtRisk() []string {
	quorum := s.next.in(s.now).Quorum()
	return s.unreached(func(gateway uint32) (missing []int) {
		links := 0
		for id := range s.next {
			switch {
			case s.next[id].New:
			case lacksLink(&s.answers[id], gateway):
				missing = append(missing, id)
			case s.answers[id].Up:
				links++
			}
		}
		if s.excused(missing...) { // else a faulty replica could block each change
			links += len(s.next.newcomers())
		}
		if links >= quorum {
			return nil
		}
		return missing
	})
}

// gatewaysShutOut names, in the epoch that has begun, the gateways that do not reach a newcomer.
func (s *survey) gatewaysShutOut() []string {
	return s.unreached(func(gateway uint32) []int {
		return slices.DeleteFunc(s.next.newcomers(), func(id int) bool { return !lacksLink(&s.answers[id], gateway) || s.excused(id) })
	})
}

func (s *survey) excused(ids ...int) bool {
	return !slices.ContainsFunc(ids, func(id int) bool { return !slices.Contains(s.despite, uint32(id)) })
}
