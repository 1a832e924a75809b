package pacemaker

import (
	"slices"

	"bfsd/replica/wire"
)

// reactionsKept is how many answers of a replica count.
const reactionsKept = 16

// reactions are the latest times that a replica took to answer a proposal. They are the measure for
// the primary, because a busy machine and a slow network delay both alike.
type reactions struct {
	took  [reactionsKept]Duration
	count int
	usual Duration // the lower quartile of took
}

func (r *reactions) add(took Duration) {
	r.took[r.count%reactionsKept] = took
	r.count++
	sorted, known := r.took, min(r.count, reactionsKept)
	slices.Sort(sorted[:known])
	r.usual = sorted[known/4]
}

// Answered reports a replica's first PREPARE for a batch of this view. One that blames the primary
// may be the last to get its proposals, and counts as fast. sync is the time of a sync that a lazy
// vote has not waited for: proposals and COMMITs do. Both times are the sender's choice, so they
// count only as far as they could lengthen the timeout.
func (p *Pacemaker) Answered(from wire.ReplicaID, b Batch, sync Duration) {
	at := p.core.Progress()
	if b.Planned || from == at.Primary {
		return
	}
	took := Duration(0)
	if !p.blames(at, from) {
		took = sync
		if b.Proposed { // otherwise its answer overtook the proposal
			took += at.Now.Sub(b.Since)
		}
	}
	p.peers[from].reactions.add(min(took, p.longestTimeout()/6))
}

// usualReaction is how long backups take to answer a proposal, without the slowest ones.
func (p *Pacemaker) usualReaction(without int) Duration {
	at, others := p.core.Progress(), make([]Duration, 0, wire.MaxReplicas)
	for id := range wire.ReplicaID(len(p.peers)) {
		switch {
		case id == p.cfg.ID || id == at.Primary:
		case at.Lost>>id&1 != 0 && without > 0: // it is the slowest, and the quorum needs another one
			without--
		case at.Active && p.hasLeft(id): // it answers no more, and counts like one that blames
			others = append(others, 0)
		default:
			others = append(others, p.peers[id].reactions.usual)
		}
	}
	slices.Sort(others)
	return others[len(others)-1-without]
}

// voteTime is how long a quorum may take to answer a proposal. The slowest f backups do not count:
// a faulty one could make the timeouts long, and then be a mute primary.
func (p *Pacemaker) voteTime() Duration { return 3 * p.usualReaction(p.cfg.F) }

// slack is how long a batch or a NEW-VIEW may take.
func (p *Pacemaker) slack() Duration { return max(p.cfg.Timeout/slackShare, p.voteTime()) }

// workTime is how long the service may take to write so many bytes.
func (p *Pacemaker) workTime(work int) Duration {
	return p.slack() * Duration(work) / Duration(p.cfg.FullBatch)
}

// Overdue reports whether a batch that is backed should have prepared by now.
func (p *Pacemaker) Overdue(t *Timing) bool {
	return p.answer(p.now().Sub(t.arrived) > p.voteTime()+paceFloor)
}
