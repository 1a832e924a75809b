package client

import (
	"slices"

	"bfsd/replica/wire"
)

// votes holds the latest reply of each replica to one call. Ordered and read-only replies are kept apart, because they
// mean different things and are never counted together.
type votes struct {
	ordered []vote
	reads   []vote
	reading replicas // that wait for their disks (slowread.go)
	isRead  bool     // sent as read-only, so read-only replies count
	asked   bool     // the replier was asked again after its vote, and has not answered yet
	settled bool     // the result counts, whatever is known of its effects
}

type vote struct {
	cast bool
	wire.Reply
}

func (v *votes) init(n int) { v.ordered, v.reads = make([]vote, n), make([]vote, n) }

func (v *votes) reset(isRead bool) {
	clear(v.ordered)
	clear(v.reads)
	v.isRead, v.asked, v.settled, v.reading = isRead, false, false, 0
}

// add stores a reply in place of the same replica's earlier one. The caller has checked that it belongs to this call
// and comes from the named replica; decoding has checked the result against the digest.
func (v *votes) add(r *wire.Reply) {
	place := &v.like(r)[r.Replica]
	cast := vote{true, *r}
	if !cast.Full && place.Full && place.Digest == cast.Digest {
		cast.Full, cast.Result = true, place.Result
	}
	*place = cast
}

// result returns the result with a digest.
func (v *votes) result(d wire.Digest) ([]byte, bool) {
	for _, all := range [][]vote{v.ordered, v.reads} {
		for i := range all {
			if all[i].Full && all[i].Digest == d {
				return all[i].Result, true
			}
		}
	}
	return nil, false
}

// digested reports whether a replica sent only the digest of the result.
func (v *votes) digested(d wire.Digest) bool {
	only := func(v vote) bool { return v.cast && !v.Full && v.Digest == d }
	return slices.ContainsFunc(v.ordered, only) || slices.ContainsFunc(v.reads, only)
}

// like returns the votes of a reply's kind.
func (v *votes) like(r *wire.Reply) []vote {
	if r.ReadOnly {
		return v.reads
	}
	return v.ordered
}

// agreed returns one of the replies with the result once a quorum of them matches (see wire.Reply.SupportedBy); nil: not yet.
//
// Ordered calls also need 2f+1 replies, even if f+1 of them are committed: only then does every later read-only quorum
// include a correct replica that has executed the operation.
func (v *votes) agreed(quorum int) *wire.Reply {
	if r, count, _ := best(v.ordered, (*wire.Reply).SupportedBy); count >= quorum {
		return r
	}
	if r, count, _ := best(v.reads, (*wire.Reply).SupportedBy); v.isRead && count >= quorum {
		return r
	}
	return nil
}

// best returns the reply that most others match, their number with it, and the number of replicas that have not answered.
func best(votes []vote, matches func(r, o *wire.Reply) bool) (best *wire.Reply, count, silent int) {
	for i := range votes {
		same := 0
		for j := range votes {
			if votes[i].cast && votes[j].cast && matches(&votes[i].Reply, &votes[j].Reply) {
				same++
			}
		}
		if same > count {
			best, count = &votes[i].Reply, same
		}
		if !votes[i].cast {
			silent++
		}
	}
	return best, count, silent
}

// sameResult matches replies from any states.
func sameResult(r, o *wire.Reply) bool { return r.Digest == o.Digest }

// want is what a call still needs.
type want int

const (
	wantNothing   want = iota
	wantReplies        // more replies, which may be in flight
	wantResult         // a quorum agrees, but the full result is missing; the replier may still send it
	wantOthers         // the same, but the replier has answered without it: ask the others
	wantEffects        // the result is there, but not what the operation changed; a late reply may still complete a match
	wantOrder          // from here on of reads alone: the replies contradict each other, so order the operation
	wantCommitted      // a quorum of replies from different states; a late one may still complete a match
	wantRead           // replies from different states, but perhaps with one result, which the replier may still send
)

func (v *votes) missing(quorum int, replier wire.ReplicaID) want {
	if r := v.agreed(quorum); r != nil {
		_, known := v.result(r.Digest)
		switch {
		case known && !v.isRead && !v.settled && v.disputed(r, (quorum-1)/2):
			return wantEffects
		case known:
			return wantNothing
		case v.like(r)[replier].cast && !v.asked: // its answer to an earlier read says nothing about an ordered call
			return wantOthers
		}
		return wantResult
	}
	if !v.isRead {
		return wantReplies
	}
	_, count, silent := best(v.reads, (*wire.Reply).SupportedBy)
	if count+silent >= quorum && len(v.reads)-silent < quorum {
		return wantReplies
	}
	r, alike, _ := best(v.reads, sameResult)
	_, known := v.result(r.Digest)
	switch {
	case !known && !v.reads[replier].cast && alike+silent >= quorum:
		return wantRead
	case count+silent < quorum:
		return wantOrder
	}
	return wantCommitted
}
