package origin

import (
	"encoding/hex"
	"time"

	"bfsd/replica/wire"
)

// Replicas of different epochs have no links, and only ask each other for the chain. This file makes
// a Keeper the follow.Beginning that compares origins there.

const (
	// answersPatience is how long an address must repeat a conflicting claim before it counts towards a
	// stop. Meanwhile a correct replica can hand out the chain, and the others ask this one in turn.
	answersPatience = 3 * time.Second
	// answersLast is how long a claim counts, so that lies of different months do not add up.
	answersLast = 10 * time.Second
)

// dissent is a run of answers with conflicting claims from the address of one replica.
type dissent struct{ first, last time.Time }

func (d dissent) lasts(now time.Time) bool { return now.Sub(d.last) < answersLast }

// Claim returns the stored origin as a line of text.
func (k *Keeper) Claim() []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	return hex.AppendEncode(nil, k.stored.Encode())
}

// Conflicts reports whether another's Claim is of another history. It came from the address of
// replica id in a group of n, unless id is negative. Nothing is learned from it: it is not signed.
func (k *Keeper) Conflicts(line []byte, id, n int) bool {
	record, err := hex.AppendDecode(nil, line)
	if err != nil {
		return false
	}
	claim, err := Decode(record)
	if err != nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	conflicts := claim.conflicts(k.own)
	if id < 0 {
		return conflicts
	}
	k.note(id, claim)
	if !conflicts {
		delete(k.dissents, id)
		return false
	}
	now, d := time.Now(), k.dissents[id]
	if !d.lasts(now) {
		d.first = now
	}
	d.last = now
	k.dissents[id] = d
	ids := k.insisting(now, n)
	if len(ids) > (n-1)/3 {
		k.stop(&ConflictError{Own: k.own, Theirs: claim, Replicas: ids})
	}
	return true
}

// insisting needs mu.
func (k *Keeper) insisting(now time.Time, n int) (ids []wire.ReplicaID) {
	for id := range n {
		d := k.dissents[id]
		if d.lasts(now) && d.last.Sub(d.first) >= answersPatience {
			ids = append(ids, wire.ReplicaID(id))
		}
	}
	return ids
}
