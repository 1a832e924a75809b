//go:build byzantine

package replica

import (
	"cmp"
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
//	slow-large   like slow, but only for proposals with a large request; also slow-large:DURATION
//	withhold     passes on none of the large requests that clients give it for the others
//	corrupt      sends modified pages to replicas that fetch the state, and is otherwise correct
type misbehaviour struct {
	kind string
	late time.Duration // for slow; 0: just below the view-change timeout
}

var misbehaviours = []string{"mute", "equivocate", "lie", "wrong-digest", "slow", "slow-large", "withhold", "corrupt"}

func newMisbehaviour(self wire.ReplicaID) (misbehaviour, error) {
	for entry := range strings.SplitSeq(os.Getenv("BFSD_BYZANTINE"), ",") {
		id, kind, ok := strings.Cut(entry, "=")
		if !ok || id != strconv.FormatUint(uint64(self), 10) {
			continue
		}
		m := misbehaviour{kind: kind}
		if name, late, ok := strings.Cut(kind, ":"); ok && strings.HasPrefix(name, "slow") {
			var err error
			if m.late, err = time.ParseDuration(late); err != nil || m.late <= 0 {
				return misbehaviour{}, fmt.Errorf("BFSD_BYZANTINE: %q is not a positive duration such as 20ms", late)
			}
			m.kind = name
		}
		if !slices.Contains(misbehaviours, m.kind) {
			return misbehaviour{}, fmt.Errorf("BFSD_BYZANTINE: unknown behaviour %q, want one of %v", kind, misbehaviours)
		}
		return m, nil
	}
	return misbehaviour{}, nil
}

func (m misbehaviour) withholds() bool { return m.kind == "withhold" || m.kind == "mute" }

func (m misbehaviour) delays(message wire.Message) bool {
	p, isProposal := message.(*wire.PrePrepare)
	if !isProposal || m.kind != "slow-large" {
		return isProposal && m.kind == "slow"
	}
	return slices.ContainsFunc(p.Entries, func(e wire.Entry) bool { return e.Digest != wire.NullDigest })
}

func (s *sender) emit(to wire.Principal, m wire.Message) {
	switch s.faulty.kind {
	case "mute":
		return
	case "lie":
		if r, ok := m.(*wire.Reply); ok {
			m = lyingReply(r)
		}
	}
	s.post(to, m)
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
		switch lie := s.faulty.falsify(m.Message(), i); {
		case s.faulty.kind == "mute":
		case s.faulty.delays(m.Message()):
			late := cmp.Or(s.faulty.late, s.cluster.Tunables.ViewChangeTimeout()*4/5)
			time.AfterFunc(late, func() { s.send(peer, m.Raw()) })
		case lie != nil:
			signed, err := s.verifier.Sign(lie)
			if err != nil {
				panic(fmt.Sprintf("replica: sealing a lie: %v", err))
			}
			s.out.Frame(peer, signed.Raw())
		default:
			s.out.Frame(peer, m.Raw())
		}
	}
}

// falsify returns what the peer with an index gets in place of a broadcast; nil: the same.
func (m misbehaviour) falsify(msg wire.Message, peer int) wire.Message {
	switch msg := msg.(type) {
	case *wire.PrePrepare:
		// Every other backup gets the same requests with another time: a correct primary might propose either batch.
		if other := *msg; m.kind == "equivocate" && peer%2 == 1 && len(msg.Choice) > 0 {
			other.Choice = slices.Clone(msg.Choice)
			other.Choice[len(other.Choice)-1] ^= 1
			return &other
		}
	case *wire.Prepare:
		if other := *msg; m.kind == "wrong-digest" {
			other.Digest[0] ^= 1
			return &other
		}
	case *wire.Commit:
		if other := *msg; m.kind == "wrong-digest" {
			other.Digest[0] ^= 1
			return &other
		}
	case *wire.Checkpoint:
		if root := msg.Root; m.kind == "lie" {
			root[0] ^= 1
			return &wire.Checkpoint{Seq: msg.Seq, Root: root, Replica: msg.Replica}
		}
	}
	return nil
}

func (s *sender) nodeData(node []byte) []byte {
	if s.faulty.kind != "corrupt" || len(node) == 0 {
		return node
	}
	changed := slices.Clone(node)
	changed[len(changed)/2] ^= 1
	return changed
}
