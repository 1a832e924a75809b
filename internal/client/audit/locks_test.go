package audit

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func (s *site) locks(path string) (lines []string) {
	locks, err := Locks(s.ask, path)
	kit.Must(s, err)
	for _, l := range locks {
		lines = append(lines, fmt.Sprint(l.Path, " ", l.First, l.Last, l.Front, l.Waits))
	}
	return lines
}

func (s *site) lock(path, client string, offset uint64) *fsop.Lock {
	return &fsop.Lock{Object: s.at(path), Owner: fsop.LockOwner{Client: fsop.LockClient{Name: client}}, Range: fsop.LockRange{Offset: offset, Length: 1}, Exclusive: true}
}

func TestLocksShowHoldersAndWaitersOfBothVersions(t *testing.T) {
	s := newSite(t, false)
	s.do("mkdir /d; make /d/f; make /g")
	expect := func(want ...string) {
		t.Helper()
		if diff := cmp.Diff(want, s.locks("/d")); diff != "" {
			t.Error(diff)
		}
	}
	holds, polls, queues := s.lock("/d/f", "nfs4/a", 7), s.lock("/d/f", "nfs4/b", 7), s.lock("/d/f", "c", 7)
	polls.Front, queues.Block = fsop.LockPolls, true
	s.must(holds)
	s.must(s.lock("/g", "nfs4/a", 0))
	for _, a := range []fsop.Args{polls, polls, s.lock("/d/f", "nfs4/only tries", 7)} {
		s.send(laptop, 0, a)
	}
	expect("/d/f 7 7 100 false", "/d/f 7 7 101 true")
	s.must(&fsop.Unlock{Object: holds.Object, Owner: holds.Owner})
	s.send(laptop, 0, polls)
	expect("/d/f 7 7 101 false")
	holds.Front = fsop.LockPolls
	s.send(desk, 0, holds) // and gives up
	s.now += fsop.Minute
	s.send(0, 0, queues)
	expect("/d/f 7 7 101 false", "/d/f 7 7 0 true")
}

func TestAllLocksAreListedAndPollsAreBounded(t *testing.T) {
	tier.Slow(t)
	s := newSite(t, false)
	s.do("make /f")
	for i := range uint64(1200) {
		s.must(s.lock("/f", "nfs4/a", 2*i))
		polls := s.lock("/f", "nfs4/b", 2*i)
		polls.Front = fsop.LockPolls
		s.send(laptop, 0, polls)
	}
	if got := len(s.locks("")); got != 1200+1024 {
		t.Errorf("%d lines", got)
	}
}

func TestAWrongPathDiffersFromOneWithoutLocks(t *testing.T) {
	s := newSite(t, false)
	s.do("mkdir /d; make /d/f")
	if found := s.locks("/d/f"); found != nil {
		t.Errorf("the locks are %q", found)
	}
	_, err := Locks(s.ask, "/typo/f")
	if unknown, ok := errors.AsType[*UnknownPathError](err); !ok || unknown.Name != "typo" {
		t.Errorf("a wrong path gives %v", err)
	}
}
