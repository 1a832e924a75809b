package transfer

import (
	"math"
	"slices"
	"testing"
	"time"

	"bfsd/replica/wire"
)

// namedState is a state without nodes.
type namedState struct{ seq wire.Seq }

func (*namedState) NodesAt([]wire.Digest, [][]byte, []byte) [][]byte { return nil }
func (*namedState) Size() uint64                                     { return 0 }

// kept is a States under test, with checkpoints that have a state each.
type kept struct {
	*States[*namedState]
	now time.Time
}

func (k *kept) pin(seq wire.Seq) (dropped []wire.Seq) {
	at := wire.CheckpointRef{Seq: seq, Root: rootOf(seq)}
	for _, d := range k.Pin(Checkpoint[*namedState]{At: at, State: &namedState{seq}}, k.now) {
		dropped = append(dropped, d.seq)
	}
	slices.Sort(dropped)
	return dropped
}

func (k *kept) fetch(by uint32, seq wire.Seq) bool {
	_, ok := k.find(wire.Principal{ID: by}, rootOf(seq), k.now)
	return ok
}

func rootOf(seq wire.Seq) wire.Digest { return wire.Digest{byte(seq), byte(seq >> 8)} }

// A state is kept while it is being fetched, even if newer checkpoints follow, but no longer.
func TestAStateThatIsBeingFetchedIsKept(t *testing.T) {
	s := &kept{NewStates[*namedState](nil), time.Now()}
	expect := func(what string, got []wire.Seq, want ...wire.Seq) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: dropped %v, want %v", what, got, want)
		}
	}
	s.pin(1)
	s.pin(2)
	expect("nobody fetches", s.pin(3), 1)
	if s.fetch(1, 1) || !s.fetch(1, 2) {
		t.Error("state 2 is missing, or state 1 is still kept")
	}
	expect("state 2 is being fetched", s.pin(4))
	for seq := wire.Seq(5); seq < 10; seq++ {
		s.now = s.now.Add(leaseIdle / 2)
		if !s.fetch(1, 2) {
			t.Fatalf("state 2 is gone after checkpoint %d", seq)
		}
		expect("state 2 is still being fetched", s.pin(seq), seq-2)
	}
	s.fetch(2, 8)
	s.pin(10)
	s.fetch(3, 9)
	expect("three states are being fetched: the last one waits", s.pin(11), 9)
	s.now = s.now.Add(leaseIdle)
	expect("nobody fetches any more", s.pin(12), 2, 8, 10)
	s.fetch(1, 12)
	longest := leaseTime(0)
	for range 400 {
		s.now = s.now.Add(longest / 400)
		s.fetch(1, 12)
		s.pin(13)
	}
	if !s.fetch(1, 12) {
		t.Error("state 12 was dropped before its time")
	}
	for range 10 {
		s.now = s.now.Add(longest / 400)
		s.fetch(1, 12)
		s.pin(14)
	}
	if s.fetch(1, 12) {
		t.Error("endless requests keep a state beyond the longest lease")
	}
}

// There is a checkpoint every second, and a state takes half a minute to fetch. However many replicas fetch, each gets a
// whole state again and again.
func TestEachFetcherGetsItsTurn(t *testing.T) {
	for count := uint32(1); count <= 6; count++ {
		s := &kept{NewStates[*namedState](nil), time.Now()}
		type fetcher struct {
			seq   wire.Seq // the state that it fetches; 0: none
			since time.Time
			done  int
		}
		fetchers := make([]fetcher, count)
		for seq := wire.Seq(1); seq < 1200; seq++ {
			s.pin(seq)
			for i := range fetchers {
				f := &fetchers[i]
				if f.seq > 0 && s.now.Sub(f.since) >= 30*time.Second {
					f.done++
					f.seq = 0
				}
				if f.seq == 0 || !s.fetch(uint32(i), f.seq) {
					f.seq, f.since = seq, s.now
					s.fetch(uint32(i), seq)
				}
			}
			s.now = s.now.Add(time.Second)
		}
		for i, f := range fetchers {
			if f.done < 1200/30*statesLeased/int(count)/3 {
				t.Errorf("of %d fetchers, number %d got %d states in 20 minutes", count, i, f.done)
			}
		}
	}
}

// A requester that goes on asking keeps an old state for about as long as the state takes to fetch.
func TestALeaseLastsAsLongAsAFetch(t *testing.T) {
	for size, want := range map[uint64]time.Duration{
		0: time.Minute, 32 << 20: 92 * time.Second, 1 << 30: 1084 * time.Second, 8 << 30: time.Hour, math.MaxUint64: time.Hour,
	} {
		if got := leaseTime(size); got != want {
			t.Errorf("a state of %d bytes is kept for %v, want %v", size, got, want)
		}
	}
}

// Checkpoints follow each other faster than the requester's questions travel.
func TestADistantRequesterFindsAStateAfterOneMiss(t *testing.T) {
	s := &kept{NewStates[*namedState](nil), time.Now()}
	newest := wire.Seq(0)
	pass := func(d time.Duration) {
		for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(50 * time.Millisecond) {
			newest++
			s.pin(newest)
		}
	}
	ask := func() bool {
		pass(300 * time.Millisecond)
		return s.fetch(1, newest-5)
	}
	if first, second := ask(), ask(); first || !second {
		t.Errorf("its first question finds the state: %t, and its second: %t", first, second)
	}
	pass(leaseIdle + time.Second)
	if len(s.pinned) != statesPinned {
		t.Errorf("%d states stay", len(s.pinned))
	}
}
