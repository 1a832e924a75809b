package fsservice

import (
	"encoding/binary"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/replica/wire"
)

// logged is the choice of a batch that an earlier release has logged.
func logged(now int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(now)) }

func raising(now int64, level uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(now)), level)
}

func TestAPrimaryRaisesTheLevelOnlyAsFarAsAllowed(t *testing.T) {
	s := New(fsstate.New(fsstate.Config{FeatureLevel: fsop.LevelOldest}), time.Second)
	const now, next = int64(1e18), uint32(fsop.LevelOldest + 1)
	if got := s.Propose(now); len(got) != 8 {
		t.Errorf("a new service chooses %x", got)
	}
	if s.Check(raising(now, next), now) == nil {
		t.Error("a raise that was not agreed on was accepted")
	}
	s.AllowLevel(0, next)
	for level, good := range map[uint32]bool{0: false, 1: false, next: true, next + 1: false} {
		if err := s.Check(raising(now, level), now); (err == nil) != good {
			t.Errorf("a raise to version %d: %v", level, err)
		}
	}
	if err := s.Check(raising(now+2e9, next), now); err == nil {
		t.Error("a raise hides a time that is wrong")
	}
	if got := s.Propose(now); len(got) != 8 {
		t.Errorf("who may accept a raise, but not propose one, chooses %x", got)
	}
	s.AllowLevel(next, next)
	if got := s.Propose(now); s.ChoiceLevel(got) != next || s.Check(got, now) != nil {
		t.Errorf("who may propose a raise chooses %x", got)
	}
}

// Old data open without an agreement on the level, so also while a replica is missing.
func TestNothingNewExecutesAtEarlierLevels(t *testing.T) {
	s := New(fsstate.New(fsstate.Config{}), time.Second)
	read := fsop.EncodeOp(&fsop.Op{Args: &fsop.Resolve{Path: "/"}})
	if _, ok := s.Query(1, read, true, nil); ok {
		t.Error("a read is answered at level 1")
	}
	choice := s.Propose(1e18)
	if err := s.Check(choice, 1e18); err != nil {
		t.Fatal(err)
	}
	s.Execute(1, read, wire.Pages{}, choice)
	if _, ok := s.Query(1, read, true, nil); !ok || s.FeatureLevel() != uint32(fsop.LevelOldest) {
		t.Errorf("after one batch the level is %d; reads are answered: %t", s.FeatureLevel(), ok)
	}
}

// Commit ee8dc4c treats any choice that is not 8 bytes long as that of a null request. While it may be in the group, so
// must we.
func TestAnUnknownChoiceCountsAsNone(t *testing.T) {
	for _, choice := range [][]byte{nil, make([]byte, 7), make([]byte, 9), raising(1e18, 0), raising(1e18, 1), make([]byte, 13)} {
		a, b := New(fsstate.New(fsstate.Config{}), time.Second), New(fsstate.New(fsstate.Config{}), time.Second)
		op := fsop.EncodeOp(&fsop.Op{Args: &fsop.Mkdir{Dir: root(t, a), Name: "d"}})
		if a.Execute(1, op, wire.Pages{}, choice); len(choice) > 0 && a.Check(choice, 1e18) == nil {
			t.Errorf("%x was accepted", choice)
		}
		b.Execute(1, op, wire.Pages{}, nil)
		if a.Snapshot().Root() != b.Snapshot().Root() {
			t.Errorf("%x is not executed as none", choice)
		}
	}
}

func root(t *testing.T, s *Service) fsop.Handle {
	t.Helper()
	reply := s.read(1, &fsop.Resolve{Path: "/"})
	r, err := fsop.DecodeResult(fsop.KindResolve, reply)
	if err != nil {
		t.Fatal(err)
	}
	return r.(*fsop.LookupResult).Object
}
