package doctor

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/replica/config"
	"bfsd/replica/observe"
)

const wayOut = "docs/recovery.md#too-few-replicas-can-come-back"

const undoAdvice = "If stores were set aside, stop those replicas, run bfsd set-aside --undo --dir DIR with the data directory of each, " +
	"and start them: see docs/recovery.md#too-many-stores-were-set-aside."

// An aged cluster that began again with its genesis file would lack all changes since.
const forgottenGenesis = "Only if this cluster has never served, its replicas need the file genesis: see docs/backup.md#import."

func lacksGenesis(damage string) bool { return strings.HasPrefix(damage, observe.NoGenesis) }

// stranded lists the replicas that wait to rejoin, if they are more than f: each needs the answers
// of 2f+1 that have forgotten nothing, so none ever does. A replica of a new cluster is in doubt,
// too, but only until it has links to 2f others.
func (s Report) stranded(f int) []uint32 {
	ids := s.where(func(r *Replica) bool {
		needsAnswers := r.InDoubt && r.DoubtUntil == 0
		return r.Up && needsAnswers && r.Peers >= 2*f
	})
	if len(ids) <= f {
		return nil
	}
	return ids
}

// strandedAdvice names the way out for stranded replicas; "" if there are none.
func (s Report) strandedAdvice(cluster *config.Cluster) string {
	ids := s.stranded(cluster.F())
	if ids == nil {
		return ""
	}
	empty := s.where(func(r *Replica) bool { return slices.ContainsFunc(r.Damage, lacksGenesis) })
	if len(empty) == len(s.Replicas) {
		return "All replicas began empty. " + forgottenGenesis + " Otherwise: " + undoAdvice + " If they are lost, see docs/recovery.md#everything-is-lost."
	}
	cause := fmt.Sprintf("If this lasts, %s have lost data, and too few others are left for them to rejoin. ", numbered(ids))
	if len(empty) > 0 && len(ids) == s.up() { // a stopped one may still have the files
		cause = "None that answers has its data. " + forgottenGenesis + " Otherwise: "
	}
	if cluster.Durability == config.Memory {
		return cause + "With durability memory no disk has the files: see docs/recovery.md#everything-is-lost."
	}
	return cause + "Delete no store. " + undoAdvice + " If they are lost, save the files of an intact one, and make a new cluster from them: see " + wayOut + "."
}

// mayRun reports that nothing suggests starting a surveyed replica: one of its ports accepts
// connections, or it could not be asked.
func (r *Replica) mayRun() bool { return !r.unreached() || r.peerErr == nil }

// HowToStart says how to start the replicas that a survey has found stopped; "" if there are none.
// It may have several lines. path is that of cluster.toml.
func (s Report) HowToStart(path string) string {
	running := s.where((*Replica).mayRun)
	if len(running) == len(s.Replicas) {
		return ""
	}
	return howToStart(path, running)
}
