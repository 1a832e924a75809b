package doctor

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/replica/config"
	"bfsd/replica/transport"
)

// This program links to releases from 0.10, and serves beside those from 0.11. It knows an older
// cluster only by its status ports.

// The oldest release with a protocol version in common with this one, and its feature level.
const (
	oldestLinkedRelease = "0.10"
	oldestLinkedLevel   = 9
)

// TooOldText says what TooOld means.
const TooOldText = "the cluster is too old for a rolling upgrade, which needs release 0.11 at feature level 10"

func tooOldAdvice(cluster *config.Cluster) string {
	how := "Restart all replicas together with this program: bfsd deploy --pause."
	if cluster.Durability == config.Memory {
		how = "With durability memory, a stop loses all files. So upgrade to 0.11 first, or restore a backup with this program."
	}
	return how + " Until then, use the cluster's own release for other commands. See docs/upgrading.md#from-010-or-earlier."
}

// TooOld reports whether a correct replica runs an earlier release below the oldest feature level
// that this one serves. Replicas of this release leave such a level by themselves.
func (s Report) TooOld() bool {
	return s.Level() < uint32(fsop.LevelOldest) && s.supportsLess(uint32(fsop.LevelNewest))
}

// Unlinkable reports whether the replicas have no protocol version in common with this program.
func (s Report) Unlinkable() bool { return s.TooOld() && s.supportsLess(oldestLinkedLevel) }

// supportsLess reports whether a correct replica lacks a feature level. Release 0.1 reports none,
// and neither does a replica that hangs.
func (s Report) supportsLess(level uint32) bool {
	return s.Vouch(func(r *Replica) bool {
		if r.FeatureLevel == nil {
			return r.Up && !r.Stall.Hangs()
		}
		return r.FeatureLevel.Supported < level
	})
}

// OldClients returns the clients that could not link to replicas of this release: connected
// gateways, and mirrors and backup jobs by their last run. unseen are those whose release the
// replicas do not tell. Operators are in neither list.
func (s Report) OldClients(cluster *config.Cluster) (old, unseen []uint32) {
	releases, linked := s.clientReleases(cluster.F()), s.gateways(cluster)
	for _, c := range cluster.Clients {
		id := uint32(c.ID)
		release, known := releases[id]
		connected := slices.ContainsFunc(linked, func(g gateway) bool { return g.ID == id })
		switch {
		case c.Operator || s.Revoked(id):
		case known && !isUnlinkable(release.number):
		case known && (connected || cluster.ReadsOnly(c.ID)):
			old = append(old, id)
		case connected && s.Unlinkable(): // replicas before 0.6 tell no releases
			old = append(old, id)
		default:
			unseen = append(unseen, id)
		}
	}
	return old, unseen
}

// unlinkableAdvice says when to upgrade a client that would lose its link.
func (s Report) unlinkableAdvice() string {
	const page = ": see docs/upgrading.md#gateways-mirrors-and-backup-jobs."
	if s.TooOld() { // with this release, it would not work with the present ones
		return "Upgrade it together with the replicas" + page
	}
	return "Upgrade it before the replicas" + page
}

func isUnlinkable(release string) bool { return transport.Earlier(release, oldestLinkedRelease) }
