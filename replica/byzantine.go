//go:build byzantine

package replica

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// misbehaviour makes this replica faulty on purpose, with its real keys, to test that the group tolerates f of them. The
// environment variable BFSD_BYZANTINE, "ID=BEHAVIOUR,…", selects replicas and behaviours:
//
//	mute         sends nothing
//	equivocate   as primary, proposes different batches for one sequence number to different backups
//	lie          answers clients with wrong results and signs wrong checkpoint roots
//	wrong-digest votes for batches that nobody proposed
//	slow         as primary, delays each proposal to just below the view-change timeout; slow:DURATION sets the delay
//	withhold     passes on none of the large requests that clients give it for the others
//	corrupt      sends modified pages to replicas that fetch the state, and is otherwise correct
type misbehaviour struct {
	kind string
	late time.Duration // for slow; 0: just below the view-change timeout
}

var misbehaviours = []string{"mute", "equivocate", "lie", "wrong-digest", "slow", "withhold", "corrupt"}

func newMisbehaviour(self wire.ReplicaID) (misbehaviour, error) {
	for entry := range strings.SplitSeq(os.Getenv("BFSD_BYZANTINE"), ",") {
		id, kind, ok := strings.Cut(entry, "=")
		if !ok || id != strconv.FormatUint(uint64(self), 10) {
			continue
		}
		m := misbehaviour{kind: kind}
		if late, ok := strings.CutPrefix(kind, "slow:"); ok {
			var err error
			if m.late, err = time.ParseDuration(late); err != nil || m.late <= 0 {
				return misbehaviour{}, fmt.Errorf("BFSD_BYZANTINE: %q is not a positive duration such as 20ms", late)
			}
			m.kind = "slow"
		}
		if !slices.Contains(misbehaviours, m.kind) {
			return misbehaviour{}, fmt.Errorf("BFSD_BYZANTINE: unknown behaviour %q, want one of %v", kind, misbehaviours)
		}
		return m, nil
	}
	return misbehaviour{}, nil
}

func (m misbehaviour) withholds() bool { return m.kind == "withhold" || m.kind == "mute" }

func (s *sender) emit(to wire.Principal, m wire.Message) {
	switch s.faulty.kind {
	case "mute":
		return
	case "lie":
		if r, ok := m.(*wire.Reply); ok {
			m = lyingReply(r)
		}
	}
	s.out.Frame(to, s.frames.Encode(m))
}

// lyingReply returns a well-formed reply with a wrong result.
func lyingReply(r *wire.Reply) *wire.Reply {
	lie := *r
	lie.Result = append(slices.Clone(r.Result), 0)
	if len(r.Result) > 0 {
		lie.Result = slices.Clone(r.Result)
		lie.Result[len(lie.Result)/2] ^= 0x55
	}
	lie.Digest, lie.Full, lie.Labels = wire.ResultDigest(lie.Result), true, nil
	return &lie
}

func (s *sender) emitAll(m auth.Verified) {
	for i, peer := range s.peers {
		switch msg := m.Message().(type) {
		case *wire.PrePrepare:
			s.propose(i, peer, m, msg)
			continue
		case *wire.Prepare:
			if s.faulty.kind == "wrong-digest" {
				other := *msg
				other.Digest[0] ^= 1
				s.out.Frame(peer, wire.Encode(&other))
				continue
			}
		case *wire.Commit:
			if s.faulty.kind == "wrong-digest" {
				other := *msg
				other.Digest[0] ^= 1
				s.out.Frame(peer, wire.Encode(&other))
				continue
			}
		case *wire.Checkpoint:
			if s.faulty.kind == "lie" {
				other := &wire.Checkpoint{Seq: msg.Seq, Root: msg.Root, Replica: msg.Replica}
				other.Root[0] ^= 1
				sealed, err := s.verifier.Seal(other)
				if err != nil {
					panic(fmt.Sprintf("replica: sealing a lie: %v", err))
				}
				s.out.Frame(peer, sealed.Raw())
				continue
			}
		}
		if s.faulty.kind != "mute" {
			s.out.Frame(peer, m.Raw())
		}
	}
}

// propose sends a PRE-PREPARE as the configured behaviour demands.
func (s *sender) propose(i int, peer wire.Principal, sealed auth.Verified, m *wire.PrePrepare) {
	switch s.faulty.kind {
	case "mute":
	case "equivocate":
		// Every other backup gets the same requests with another time: a correct primary might propose either batch.
		if i%2 == 1 && len(m.Choice) > 0 {
			choice := slices.Clone(m.Choice)
			choice[len(choice)-1] ^= 1
			other := *m
			other.Choice = choice
			sealed, err := s.verifier.Seal(&other)
			if err != nil {
				panic(fmt.Sprintf("replica: sealing an equivocation: %v", err))
			}
			s.out.Frame(peer, sealed.Raw())
			return
		}
		s.out.Frame(peer, sealed.Raw())
	case "slow":
		late := s.faulty.late
		if late == 0 {
			late = s.cluster.Tunables.ViewChangeTimeout() * 4 / 5
		}
		time.AfterFunc(late, func() { s.send(peer, sealed.Raw()) })
	default:
		s.out.Frame(peer, sealed.Raw())
	}
}

func (s *sender) nodeData(node []byte) []byte {
	if s.faulty.kind != "corrupt" || len(node) == 0 {
		return node
	}
	changed := slices.Clone(node)
	changed[len(changed)/2] ^= 1
	return changed
}
