package pbft

import "bfsd/replica/wire"

// A backup asks the primary for a request when f+1 replicas vouch for it, and the primary takes
// that question for a REQUEST-ACK. So the backup must accept the request even if a faulty replica
// then withdraws its VOUCH. The slot remembers the last such request. An earlier one is withdrawn
// like a body (pending.go), and its digest stays for the proposal that may be on its way.

// recentDigestsMin is the number of digests that a recentDigests is sure to keep.
const recentDigestsMin = 1 << 15

// recentDigests is a set of the last recentDigestsMin digests, and at most as many older ones.
type recentDigests struct {
	young, old map[wire.Digest]bool // for look-up only
}

func (s *recentDigests) add(d wire.Digest) {
	if s.young == nil || len(s.young) == recentDigestsMin {
		s.old = s.young
		s.young = make(map[wire.Digest]bool)
	}
	s.young[d] = true
}

func (s *recentDigests) has(d wire.Digest) bool { return s.young[d] || s.old[d] }

// attest records that f+1 replicas vouch for a request. If that displaces one that has not
// executed, it returns the digest, which the caller must withdraw.
func (t *clientTable) attest(cs *clientSlot, v vouch) (d wire.Digest, displaced bool) {
	old := cs.attested
	cs.attested = v
	if old == v || old.number <= cs.last {
		return wire.NullDigest, false
	}
	t.displaced.add(old.digest)
	return old.digest, true
}

// isAttested reports whether f+1 replicas vouched for a request when this one asked for it.
func (t *clientTable) isAttested(cs *clientSlot, d wire.Digest) bool {
	return cs.attested.digest == d || t.displaced.has(d)
}
