package sim

import (
	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// lastVerified has, by sender and kind, the last frame that a replica has verified. All receivers of a
// broadcast get the same bytes, and decoding them for each would take a tenth of a run.
type lastVerified [][wire.KindRetry + 1]auth.Verified

// verify is Verifier.Verify. Only the result for requests depends on the receiver.
func (n *node) verify(from wire.Principal, frame []byte) (v auth.Verified, err error) {
	const alike = 1<<wire.KindPrepare | 1<<wire.KindCommit | 1<<wire.KindVouch | 1<<wire.KindStatus | 1<<wire.KindRefuse |
		1<<wire.KindCheckpoint | 1<<wire.KindViewChange | 1<<wire.KindNewView | 1<<wire.KindDecided | 1<<wire.KindQueryStable
	if from.Role != wire.RoleReplica || uint32(alike)>>frame[0]&1 == 0 {
		return n.verifier.Verify(from, frame)
	}
	last := &n.w.net.verified[from.ID][frame[0]]
	if string(last.Raw()) != string(frame) {
		*last, err = n.verifier.Verify(from, frame)
	}
	return *last, err
}
