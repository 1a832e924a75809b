package rollout

import (
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/replica/observe"
)

// progressInterval is the time between two lines about a long step.
const progressInterval = 10 * time.Second

// progress has the furthest that each replica has got during one wait. A replica that crashes and
// repeats its work therefore makes none.
type progress map[uint32]position

// position counts the work of a replica's process.
type position struct {
	bytes    uint64 // loaded and fetched
	executed uint64 // the last batch
}

// advancing returns a replica that has come closer to working since the last call, or nil. While the
// cluster serves, only the member that a step waits for counts; otherwise it waits for all of them.
func (p progress) advancing(report doctor.Report, s step) (found *doctor.Replica) {
	onlyMember := report.Verdict.Serves() && s.action != install
	for i := range report.Replicas {
		r := &report.Replicas[i]
		awaited := !onlyMember || (s.member.votes() && s.member.id == uint32(i))
		if p.note(uint32(i), r.Rejoin) && awaited {
			found = r
		}
	}
	return found
}

// note records a replica's position, and reports whether it is a step forward.
func (p progress) note(id uint32, r observe.Rejoin) bool {
	before := p[id]
	now := position{
		bytes:    max(before.bytes, r.LoadedBytes+r.TransferredBytes+r.FetchedBytes+r.KeptBytes),
		executed: max(before.executed, r.Executed),
	}
	p[id] = now
	gains := now.executed > before.executed && r.LeftMs >= 0 // else the others are as fast
	return r.How != observe.RejoinNone && (now.bytes > before.bytes || gains)
}
