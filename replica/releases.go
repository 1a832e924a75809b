package replica

import (
	"slices"

	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// releasesMax bounds the releases in a status, because each faulty client can claim another.
const releasesMax = 32

// clientReleases groups the gateways, backups and operators by their release.
func clientReleases(peers []transport.PeerStats) (list []observe.ClientRelease) {
	for _, p := range peers {
		if p.Release == "" || p.Peer.Role != wire.RoleClient || p.Peer.ID < uint32(config.FirstGateway) {
			continue
		}
		i := slices.IndexFunc(list, func(r observe.ClientRelease) bool { return r.Release == p.Release })
		switch {
		case i >= 0:
			list[i].Clients = append(list[i].Clients, p.Peer.ID)
		case len(list) < releasesMax:
			list = append(list, observe.ClientRelease{Release: p.Release, Outdated: p.Outdated(), Clients: []uint32{p.Peer.ID}})
		}
	}
	return list
}
