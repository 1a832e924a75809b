package promise

import (
	"testing"

	"bfsd/replica/wire"
)

// .ci/api cannot compare a type of release 0.5 with its alias into another package. These are the
// fields and values of that release.
var (
	_ = Counts{Followers: []wire.ClientID{}, Recalls: uint64(0), Held: uint64(0), Expired: uint64(0), Waiting: int(0)}
	_ = Place(struct {
		Seq   wire.Seq
		Index uint32
	}{})
)

func TestConstantsKeepTheirReleasedValues(t *testing.T) {
	if got := [...]Extent{Nothing, Objects, Rules}; got != [...]Extent{0, 1, 2} {
		t.Errorf("the extents are %v", got)
	}
	if got := [...]Verdict{Apply, Ignore, Missed}; got != [...]Verdict{0, 1, 2} {
		t.Errorf("the verdicts are %v", got)
	}
}
