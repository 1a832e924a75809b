// Package origin tells two beginnings of one cluster apart. If 2f+1 replicas start on empty disks,
// they begin a second history under the same keys. To the remaining replicas, which may hold the
// last copy of the files, that would look like a group from which they must repair themselves.
//
// The origin of a history is the agreed time of its first batch with a request. It is no part of
// the replicated state, so it is the same at every feature level. PROTOCOL.md has the argument,
// under "Two beginnings".
//
// Start reading at Origin, then Keeper and Gate.
package origin

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"
)

// Origin is what a replica knows about the origin of its history. The zero value knows nothing.
type Origin struct {
	Time      int64 // nanoseconds since 1970; positive unless Certainty is Unknown
	Certainty Certainty
}

// Certainty only rises in a store. Its values are stored.
type Certainty uint8

// The degrees of certainty.
const (
	Unknown Certainty = iota
	// AtLatest means that the history began at Time or earlier. That is all that a store of a
	// release before 0.12 can tell.
	AtLatest
	// Exact means that the history began at Time.
	Exact
	// Shared is Exact, and 2f other replicas have said that they have stored the same.
	Shared
)

// New returns an origin, which is unknown if the time is not positive.
func New(time int64, c Certainty) Origin {
	if time <= 0 || c == Unknown {
		return Origin{}
	}
	return Origin{Time: time, Certainty: c}
}

// Known reports whether anything is known.
func (o Origin) Known() bool { return o.Certainty != Unknown }

func (o Origin) exact() bool { return o.Certainty >= Exact }

// conflicts reports whether two origins cannot be those of one history.
func (o Origin) conflicts(p Origin) bool { return o.beganAfter(p) || p.beganAfter(o) }

func (o Origin) beganAfter(p Origin) bool { return o.exact() && p.Known() && o.Time > p.Time }

// refined returns what a replica knows once it has heard the claims of others, of which up to f
// may lie. None of them may conflict with o.
func (o Origin) refined(claims []Origin, f int) Origin {
	var times []int64
	exact := map[int64]int{}
	for _, c := range claims {
		if c.Known() {
			times = append(times, c.Time)
		}
		if c.exact() {
			exact[c.Time]++
		}
	}
	slices.Sort(times)
	if !o.Known() && len(times) > f {
		o = Origin{Time: times[f], Certainty: AtLatest} // no earlier than the claim of a correct replica
	}
	for _, t := range times {
		if !o.exact() && exact[t] > f {
			o = Origin{Time: t, Certainty: Exact}
		}
	}
	if o.exact() && exact[o.Time] >= 2*f {
		o.Certainty = Shared
	}
	return o
}

// String completes "the history began".
func (o Origin) String() string {
	at := time.Unix(0, o.Time).UTC().Format(time.RFC3339Nano)
	switch o.Certainty {
	case Unknown:
		return "at an unknown time"
	case AtLatest:
		return "before " + at
	default:
		return "at " + at
	}
}

// encodedLen is that of the time, big-endian, and the certainty.
const encodedLen = 9

// Encode returns the stored form.
func (o Origin) Encode() []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(o.Time)), byte(o.Certainty))
}

// Decode is the inverse of Encode.
func Decode(b []byte) (Origin, error) {
	if len(b) != encodedLen || Certainty(b[encodedLen-1]) > Shared {
		return Origin{}, errors.New("the record of the cluster's beginning is invalid")
	}
	return New(int64(binary.BigEndian.Uint64(b)), Certainty(b[encodedLen-1])), nil
}
