package fsstate

import (
	"hash/crc32"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/lock"
	"bfsd/internal/test/kit"
)

// loss is a host that has held bytes 10 to 19 of two files, and was silent for a day.
type loss struct {
	*world
	file, second fsop.Handle
	host, next   *locker
	xid          uint32
}

func newLoss(t *testing.T, level fsop.FeatureLevel, via string) *loss {
	w := newWorld(t, Config{Duplicates: 16, FeatureLevel: level})
	s := &loss{world: w, host: w.locker("1", 1), next: w.locker("2", 2)}
	s.file, s.second = w.create(alice, w.root(), "f", 0o666), w.create(alice, w.root(), "g", 0o666)
	s.host.owner.Client.Via = via
	s.host.takes(s.file, 10, 10)
	s.host.want(fsop.OK, s.host.args(s.second, 10, 10, false, false))
	w.watches(fsop.LockSilence + fsop.LockExpiry)
	return s
}

// lose lets another host have the lock for a while.
func (s *loss) lose() *loss {
	s.next.takes(s.file, 0, 0)
	s.next.unlocks(s.file, 0, 0)
	return s
}

// call executes an NFS call of the host with an address and a name.
func (s *loss) call(via fsop.FrontEnd, a *fsop.Arrival, machine, name string, args fsop.Args) fsop.Status {
	s.xid++
	op := &fsop.Op{Cred: alice, Machine: machine, Caller: crc32.ChecksumIEEE([]byte(name)), XID: s.xid, Args: args}
	_, b := fsop.CutAnswer(s.fs.ExecuteFrom(via, fsop.AppendOp(fsop.AppendArrival(nil, a), op), s.now))
	r, err := fsop.DecodeResult(args.Kind(), b)
	kit.Must(s, err)
	return r.Code()
}

func writeTo(f fsop.Handle) *fsop.Write { return &fsop.Write{Object: f, Data: []byte("x")} }

// changes is a call of the host that has lost its locks.
func (s *loss) changes(args fsop.Args) fsop.Status {
	return s.call(fsop.FirstGateway, &fsop.Arrival{}, s.host.machine, "1", args)
}

func TestAHostThatHasLostItsLocksCannotChangeTheFiles(t *testing.T) {
	s := newLoss(t, fsop.LevelNewest, "")
	expect := func(what string, got, want fsop.Status) {
		t.Helper()
		if got != want {
			t.Errorf("%s: status %d, want %d", what, got, want)
		}
	}
	resize := func(size uint64) fsop.Args { return &fsop.SetAttr{Object: s.file, Set: fsop.SetAttrs{Size: &size}} }
	expect("a write before anybody has asked for the lock", s.changes(writeTo(s.file)), fsop.OK)
	s.lose()
	expect("a write", s.changes(writeTo(s.file)), fsop.ENOTHELD)
	expect("a write to its other file", s.changes(writeTo(s.second)), fsop.ENOTHELD)
	expect("a truncation", s.changes(resize(0)), fsop.ENOTHELD)
	expect("a truncation that changes nothing", s.changes(resize(1)), fsop.OK)
	expect("a write to a file that it had not locked", s.changes(writeTo(s.create(alice, s.root(), "h", 0o666))), fsop.OK)

	write := writeTo(s.file)
	expect("through another front end", s.call(fsop.FirstGateway+1, nil, s.host.machine, "1", write), fsop.ENOTHELD)
	expect("without a name, like macOS", s.call(fsop.FirstGateway, nil, s.host.machine, "", write), fsop.ENOTHELD)
	expect("another host at its address", s.call(fsop.FirstGateway, nil, s.host.machine, "2", write), fsop.OK)
	expect("another host with its name", s.call(fsop.FirstGateway, nil, s.next.machine, "1", write), fsop.OK)
	expect("by NFS 4", s.call(fsop.FirstGateway, &fsop.Arrival{Client: fsop.LockClient{Name: fsop.LockLeased + "a"}}, s.host.machine, "1", write), fsop.OK)
	expect("a Go program at its address", s.fs.Apply(&fsop.Op{Cred: alice, Machine: s.host.machine, Args: write}, s.now).Code(), fsop.OK)

	s = newLoss(t, fsop.LevelNewest, fsop.GatewayVia(fsop.FirstGateway)).lose()
	expect("through its own gateway", s.changes(writeTo(s.file)), fsop.ENOTHELD)
	expect("its clone, through another", s.call(fsop.FirstGateway+1, nil, s.host.machine, "1", writeTo(s.file)), fsop.OK)

	s = newLoss(t, fsop.LevelNewest, "")
	s.host.want(fsop.OK, &fsop.Share{Object: s.second, Owner: s.host.owner, Deny: fsop.ShareMask})
	s.watches(fsop.LockSilence + fsop.LockExpiry)
	s.next.want(fsop.OK, &fsop.Share{Object: s.second, Owner: s.next.owner, Access: fsop.ShareRead})
	expect("after a loss to a reservation", s.changes(writeTo(s.file)), fsop.ENOTHELD)

	s = newLoss(t, fsop.LevelLostLocks-1, "").lose()
	expect("at the level before", s.changes(writeTo(s.file)), fsop.OK)
}

func TestTheRefusalEndsWhenTheHostNoLongerReliesOnItsLock(t *testing.T) {
	sibling := func(s *loss) *locker { return s.locker("1", 7) }
	for _, tc := range []struct {
		name string
		want fsop.Status
		do   func(*loss)
	}{
		{"an unlock", fsop.OK, func(s *loss) { s.host.unlocks(s.file, 0, 0) }},
		{"an unlock of the middle", fsop.ENOTHELD, func(s *loss) { s.host.unlocks(s.file, 12, 2) }},
		{"an unlock in parts", fsop.OK, func(s *loss) {
			s.host.unlocks(s.file, 12, 2)
			s.host.unlocks(s.file, 10, 2)
			s.host.unlocks(s.file, 14, 6)
		}},
		{"an unlock of another file", fsop.ENOTHELD, func(s *loss) { s.host.unlocks(s.second, 0, 0) }},
		{"another process's unlock", fsop.ENOTHELD, func(s *loss) { sibling(s).unlocks(s.file, 0, 0) }},
		{"a new lock", fsop.OK, func(s *loss) { s.host.takes(s.file, 10, 10) }},
		{"another process's lock", fsop.OK, func(s *loss) { sibling(s).takes(s.file, 15, 1) }},
		{"a lock of other bytes", fsop.ENOTHELD, func(s *loss) { s.host.takes(s.file, 0, 1) }},
		{"a reclaim", fsop.ENOTHELD, func(s *loss) {
			a := s.host.args(s.file, 10, 10, true, false)
			a.Reclaim = true
			s.host.want(fsop.EAGAIN, a)
		}},
		{"a wait for the lock", fsop.ENOTHELD, func(s *loss) {
			s.next.takes(s.file, 0, 0)
			s.host.waits(s.file, 10, 10)
		}},
		{"a grant after a wait", fsop.OK, func(s *loss) {
			s.next.takes(s.file, 0, 0)
			s.host.waits(s.file, 10, 10)
			s.next.unlocks(s.file, 0, 0)
		}},
		{"a restart", fsop.OK, func(s *loss) { s.host.want(fsop.OK, &fsop.LockRelease{Client: s.host.owner.Client, State: 5}) }},
		{"a late report of an earlier restart", fsop.ENOTHELD, func(s *loss) { s.host.want(fsop.OK, &fsop.LockRelease{Client: s.host.owner.Client, State: 3}) }},
		{"any lock after an unreported restart", fsop.OK, func(s *loss) {
			s.host.state = 5
			s.host.takes(s.file, 0, 1)
			s.host.unlocks(s.file, 0, 1)
		}},
		{"a second loss", fsop.ENOTHELD, func(s *loss) {
			s.host.takes(s.second, 0, 0)
			s.watches(fsop.LockSilence + fsop.LockExpiry)
			s.next.takes(s.second, 0, 0)
		}},
	} {
		s := newLoss(t, fsop.LevelNewest, "").lose()
		tc.do(s)
		if got := s.changes(writeTo(s.file)); got != tc.want {
			t.Errorf("a write after %s: status %d, want %d", tc.name, got, tc.want)
		}
	}
}

func TestLostLocksAreBounded(t *testing.T) {
	s := newLoss(t, fsop.LevelNewest, "").lose()
	s.next.takes(s.file, 0, 0)
	if listed := s.fs.view().locks().List(&fsop.ListLocks{}).Locks; len(listed) != 1 {
		t.Errorf("the list has lost locks: %+v", listed)
	}
	many := s.locker("3", 3)
	many.fill(s.second, lock.PerFileMax)
	s.watches(fsop.LockSilence + fsop.LockExpiry)
	s.next.takes(s.second, 0, 0)
	many.unlocks(s.second, 0, 0)
	if n := s.fs.view().locks().Records(); n != 4 {
		t.Errorf("%d records, want two locks and two lost ones", n)
	}
	for _, name := range []string{"f", "g"} {
		s.fs.Apply(&fsop.Op{Args: &fsop.Remove{Dir: s.root(), Name: name}}, s.now)
	}
	if n := s.fs.view().locks().Records(); n != 0 {
		t.Errorf("%d records outlast their files", n)
	}
}
