package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// clientRelease is the release of a client at its last link.
type clientRelease struct {
	number   string
	outdated bool
}

// clientReleases returns what f+1 replicas, so at least one correct one, say of each client. One that
// has missed a client's last link still tells of the one before; then the outdated release gives way.
func (s Report) clientReleases(f int) map[uint32]clientRelease {
	type word struct {
		client uint32
		clientRelease
	}
	count, agreed := map[word]int{}, map[uint32]clientRelease{}
	for _, r := range s.Replicas {
		said := map[uint32]clientRelease{} // once for each client
		for _, release := range r.Releases {
			for _, id := range release.Clients {
				said[id] = clientRelease{release.Release, release.Outdated}
			}
		}
		for id, release := range said {
			count[word{id, release}]++
			before, known := agreed[id]
			if count[word{id, release}] > f && (!known || before.outdated) {
				agreed[id] = release
			}
		}
	}
	return agreed
}

// outdatedClients reports the gateways and backup machines that run an earlier release than the
// replicas, or one that an upgrade would cut off, and whether there are any.
func (x *examination) outdatedClients(all Report) (found bool) {
	releases := all.clientReleases(x.cluster.F())
	for _, id := range slices.Sorted(maps.Keys(releases)) {
		i := slices.IndexFunc(x.cluster.Clients, func(c config.Client) bool { return uint32(c.ID) == id })
		kind, advice := "client", "Upgrade it after all replicas: see docs/upgrading.md."
		switch {
		case !releases[id].outdated && !isUnlinkable(releases[id].number), i >= 0 && x.cluster.Clients[i].Operator:
			continue
		case i >= 0 && x.cluster.Clients[i].Backup:
			kind = "backup machine"
			advice = "Upgrade it: at a later feature level it can neither make nor restore backups. The replicas learn of that at its next run."
		case i >= 0:
			kind = "gateway"
		}
		problem := "is earlier than the replicas'"
		if isUnlinkable(releases[id].number) {
			problem = "cannot link to replicas of this program's release"
			advice = all.unlinkableAdvice()
		}
		found = true
		x.find(Warning, fmt.Sprintf("%s %s", kind, terminal.Quote(x.cluster.FrontEndName(wire.ClientID(id)))), advice,
			"it ran release %.20s when it last connected, which %s", releases[id].number, problem)
	}
	x.unseenBackups(all, releases)
	return found
}

// unseenBackups says which backup machines cannot be judged. Replicas forget them at a restart.
func (x *examination) unseenBackups(all Report, releases map[uint32]clientRelease) {
	var names []string
	for _, c := range x.cluster.Clients {
		if _, seen := releases[uint32(c.ID)]; c.Backup && !seen {
			names = append(names, terminal.Quote(c.Name))
		}
	}
	if len(names) > 0 && all.KnowsGateways(x.cluster.F()) {
		x.ok("backups", "no backup or mirror has used the key %s since the replicas last started, so the release of the program that uses it is unknown", strings.Join(names, ", "))
	}
}
