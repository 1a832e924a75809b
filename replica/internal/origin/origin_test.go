package origin

import (
	"errors"
	"log/slog"
	"testing"

	"pgregory.net/rapid"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// member is a keeper with its gate. The test completes its saves.
type member struct {
	*Keeper
	gate     *Gate
	versions map[uint32]int // of the links; the newest if a replica is missing
	greeting []byte
	saves    []func()
}

func newMember(n int, stored Origin) *member {
	m := &member{versions: map[uint32]int{}}
	m.Keeper = NewKeeper(stored, func(_ Origin, done func()) { m.saves = append(m.saves, done) }, slog.New(slog.DiscardHandler))
	m.gate = m.NewGate(m, n)
	return m
}

func (m *member) Speaks(p wire.Principal) int {
	if version, ok := m.versions[p.ID]; ok {
		return version
	}
	return wire.OriginSince
}

func (m *member) Greet(frame []byte) { m.greeting = frame }

func (m *member) hear(from uint32, o Origin) {
	m.gate.Admit(replica(from), wire.Encode(&wire.Origin{Time: uint64(o.Time), Exact: o.exact()}))
}

func (m *member) admits(from uint32, kind wire.Kind) bool {
	return m.gate.Admit(replica(from), []byte{byte(kind)})
}

func (m *member) met() bool {
	select {
	case <-m.gate.Met():
		return true
	default:
		return false
	}
}

func TestLiarsNeitherStopNorMisleadAReplica(t *testing.T) {
	const began = 50
	truth := rapid.OneOf(rapid.Just(Origin{}), rapid.Just(New(began, Exact)),
		rapid.Map(rapid.Int64Range(began, 99), func(time int64) Origin { return New(time, AtLatest) }))
	lie := rapid.Custom(func(t *rapid.T) Origin {
		return New(rapid.Int64Range(0, 99).Draw(t, "time"), Certainty(rapid.IntRange(1, 2).Draw(t, "certainty")))
	})
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.IntRange(1, 2).Draw(t, "f")
		m := newMember(3*f+1, truth.Draw(t, "stored"))
		for _, from := range rapid.SliceOfN(rapid.IntRange(1, 3*f), 10, 40).Draw(t, "senders") {
			if from <= f {
				m.hear(uint32(from), lie.Draw(t, "lie"))
				continue
			}
			claim := truth.Draw(t, "claim")
			m.hear(uint32(from), claim)
			if claim.Known() && !m.admits(uint32(from), wire.KindCommit) {
				t.Fatalf("knowing %+v, it ignores a correct replica that claims %+v", m.own, claim)
			}
		}
		if m.Err() != nil || m.own.conflicts(New(began, Exact)) {
			t.Fatalf("it believes %+v, and ends with %v", m.own, m.Err())
		}
		if len(m.saves) > int(Shared) {
			t.Fatalf("it was made to write %d times", len(m.saves))
		}
	})
}

func TestOnlyClaimsOfLinkedReplicasAddUp(t *testing.T) {
	m := newMember(4, New(50, Exact))
	m.hear(1, New(60, Exact))
	m.versions[1] = 0
	m.hear(2, New(70, Exact))
	if m.Err() != nil || m.admits(2, wire.KindStatus) {
		t.Fatalf("after one claim: %v, or its sender is heard", m.Err())
	}
	m.hear(3, New(40, AtLatest))
	if _, ok := errors.AsType[*ConflictError](m.Err()); !ok || m.met() {
		t.Fatalf("after two claims: %v", m.Err())
	}
}

func TestPeersAreToldOnlyWhatIsStored(t *testing.T) {
	m := newMember(4, Origin{})
	before := string(m.greeting)
	m.Began(50)
	if string(m.greeting) != before {
		t.Fatal("the origin is told before it is stored")
	}
	m.saves[0]()
	if string(m.greeting) != string(wire.Encode(&wire.Origin{Time: 50, Exact: true})) {
		t.Fatalf("the greeting is %x", m.greeting)
	}
}

// Before 2f others have stored the origin, a peer may need this replica's vote to learn it.
func TestAPeerThatKnowsNothingIsIgnoredOnlyOnceItCanLearn(t *testing.T) {
	m := newMember(4, New(50, Exact))
	m.hear(1, New(50, Exact))
	m.hear(3, Origin{})
	if !m.admits(3, wire.KindCommit) {
		t.Fatal("it is ignored too early")
	}
	m.hear(2, New(50, Exact))
	m.hear(3, Origin{})
	if m.admits(3, wire.KindCommit) || !m.admits(3, wire.KindStatus) || !m.admits(3, wire.KindQueryStable) {
		t.Fatal("it must get answers, and have no vote")
	}
	m.hear(3, New(50, Exact))
	if !m.admits(3, wire.KindCommit) {
		t.Fatal("it is still ignored")
	}
}

func TestReplicasOfEarlierReleasesCount(t *testing.T) {
	m := newMember(4, New(50, Shared))
	m.hear(1, Origin{})
	for _, id := range []uint32{1, 2} {
		if m.met() {
			t.Fatal("too few replicas have been met")
		}
		m.versions[id] = wire.OriginSince - 1
		m.gate.Up(replica(id))
	}
	if !m.met() || !m.admits(1, wire.KindCommit) {
		t.Fatal("a replica that was downgraded does not count")
	}
}

func TestTheFirstBatchIsOneThatHasCommitted(t *testing.T) {
	execute := func(seq wire.Seq, choice string) pbft.Effect { return pbft.Execute{Seq: seq, Choice: []byte(choice)} }
	for want, effects := range map[string][]pbft.Effect{
		"first":    {pbft.Committed{Seq: 1}, execute(2, "first"), execute(3, "second"), pbft.Rollback{ToSeq: 2}, pbft.Committed{Seq: 2}, pbft.Committed{Seq: 3}},
		"replaced": {execute(2, "undone"), pbft.Committed{Seq: 1}, pbft.Rollback{ToSeq: 1}, execute(3, "replaced"), pbft.Committed{Seq: 3}},
		"":         {pbft.FetchState{Seq: 128}, execute(129, "later"), pbft.Committed{Seq: 129}},
	} {
		b, got := SearchFirstBatch(), ""
		for _, e := range effects {
			choice, _ := b.Watch(e)
			got += string(choice)
		}
		if got != want {
			t.Errorf("it finds %q, want %q", got, want)
		}
	}
}

func TestTheStoredFormNeverChanges(t *testing.T) {
	const stored = "\x00\x00\x00\x00\x00\x00\x01\x02\x03"
	o, err := Decode([]byte(stored))
	if err != nil || o != New(258, Shared) || string(o.Encode()) != stored {
		t.Errorf("%+v, %v", o, err)
	}
	for _, invalid := range []string{"", stored[1:], stored[:8] + "\x04"} {
		if _, err := Decode([]byte(invalid)); err == nil {
			t.Errorf("%q is accepted", invalid)
		}
	}
}
