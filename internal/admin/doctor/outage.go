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
const forgottenGenesis = "Only if this cluster has never served, its replicas need the file genesis: see docs/backup.md#restore-a-backup."

func lacksGenesis(damage string) bool { return strings.HasPrefix(damage, observe.NoGenesis) }

// rejoining lists the replicas that wait for the answers of 2f+1 that have forgotten nothing. A
// replica of a new cluster is in doubt, too, but only until it has links to 2f others.
func (s Report) rejoining(f int) []uint32 {
	return s.where(func(r *Replica) bool {
		needsAnswers := r.InDoubt && r.DoubtUntil == 0
		return r.Up && needsAnswers && r.Peers >= 2*f
	})
}

// stranded reports that too many replicas wait to rejoin, so that none ever does.
func (s Report) stranded(f int) bool { return len(s.rejoining(f)) > f }

// StrandedAdvice names the way out if too few replicas run for others to rejoin; otherwise "".
func (s Report) StrandedAdvice(cluster *config.Cluster) string {
	ids := s.rejoining(cluster.F())
	if !s.stranded(cluster.F()) {
		down := s.where(func(r *Replica) bool { return r.Error != "" })
		if ids == nil || len(ids)+len(down) <= cluster.F() || cluster.Durability == config.Memory {
			return ""
		}
		return fmt.Sprintf("Without %s, %s cannot rejoin. %s", numbered(down), numbered(ids), undoAdvice)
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
