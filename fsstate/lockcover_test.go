package fsstate

import (
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/lock"
)

// covering is fencing with a client on its gateway's machine, and a clock.
type covering struct {
	*fencing
	now fsop.Time
}

func newCovering(t *testing.T, level fsop.FeatureLevel) *covering {
	f := &covering{newFencing(t, level), 2}
	f.client.Via = fsop.GatewayVia(fsop.FirstGateway)
	return f
}

func (f *covering) by(via fsop.FrontEnd, a *fsop.Arrival, args fsop.Args) fsop.Result {
	r, _ := f.fs.Invoke(via, &fsop.Op{Args: args, Arrival: a}, f.now)
	return r
}

func (f *covering) wants(want fsop.Status, what string, args fsop.Args) {
	f.t.Helper()
	if got := f.by(fsop.FirstGateway, nil, args).Code(); got != want {
		f.t.Errorf("%s: status %d, want %d", what, got, want)
	}
	wantSound(f.t, f.fs.Snapshot())
}

func (f *covering) byteOf(client fsop.LockClient, at uint64, exclusive bool) *fsop.Lock {
	return &fsop.Lock{Object: f.file, Owner: fsop.LockOwner{Client: client, SVID: 7, OH: "mark"}, Range: fsop.LockRange{Offset: at, Length: 1}, Exclusive: exclusive}
}

// asks takes byte 0, and reports whether that has taken cover 1.
func (f *covering) asks(exclusive bool) bool {
	f.t.Helper()
	wish := &fsop.Arrival{Client: f.client, Cover: 1, WantsCover: true}
	r := f.by(fsop.FirstGateway, wish, f.byteOf(f.client, 0, exclusive)).(*fsop.LockResult)
	if r.Status != fsop.OK {
		f.t.Fatalf("Lock: status %d", r.Status)
	}
	return r.Blocked
}

func (f *covering) end(locks ...fsop.CoveredLock) *fsop.Uncover {
	return &fsop.Uncover{Ino: f.file.Ino, Cover: 1, Owner: fsop.LockOwner{Client: f.client, SVID: 7, OH: "mark"}, Locks: locks}
}

func (f *covering) release() {
	f.wants(fsop.OK, "LockRelease", &fsop.LockRelease{Client: f.client, All: true})
}

var stranger = fsop.LockClient{Name: fsop.LockLeased + "b"}

func TestOnlyAGatewaysOwnMachineGetsACover(t *testing.T) {
	for via, want := range map[string]bool{fsop.GatewayVia(fsop.FirstGateway): true, fsop.GatewayVia(fsop.FirstGateway + 1): false, "": false} {
		f := newCovering(t, fsop.LevelCovers)
		f.client.Via = via
		if got := f.asks(true); got != want {
			t.Errorf("a client through %q gets a cover: %t", via, got)
		}
	}
	f := newCovering(t, fsop.LevelCovers)
	f.asks(true)
	if got := f.by(fsop.FirstGateway+1, nil, f.end()).Code(); got != fsop.ENOTHELD {
		t.Errorf("another gateway ends the cover with status %d", got)
	}
}

// Replicas of 0.11 do not know the mark, and must cut the same batches.
func TestEarlierLevelsKnowNoCovers(t *testing.T) {
	f := newCovering(t, fsop.LevelCovers-1)
	wish := &fsop.Arrival{Client: f.client, Cover: 1, WantsCover: true}
	if got := f.from("", wish, f.byteOf(f.client, 0, true)).Code(); got != fsop.EBADOP {
		t.Errorf("a wish for a cover has status %d", got)
	}
	copies := fsop.AppendOp(fsop.AppendArrival(nil, wish), &fsop.Op{Args: &fsop.CopyRange{Length: 1}})
	if before, after := fsop.EncodedWork(copies, fsop.LevelCovers-1), fsop.EncodedWork(copies, fsop.LevelCovers); before != 0 || after != 1 {
		t.Errorf("a copy under a cover has the work %d before the level, and %d with it", before, after)
	}
	encoded := fsop.AppendArrival(nil, wish)
	if got, _ := fsop.CutArrival(encoded); got == nil || *got != *wish {
		t.Errorf("got %+v, want %+v", got, wish)
	}
	for n := range encoded {
		if got, _ := fsop.CutArrival(encoded[:n]); got != nil {
			t.Errorf("%d of %d bytes are the arrival %+v", n, len(encoded), got)
		}
	}
}

func TestACoverIsNoRefusal(t *testing.T) {
	f := newCovering(t, fsop.LevelCovers)
	f.asks(true)
	tries, polls, queues := f.byteOf(stranger, 5, true), f.byteOf(stranger, 5, true), f.byteOf(fsop.LockClient{Name: "older"}, 6, true)
	polls.Front, queues.Block = fsop.LockPolls, true
	f.wants(fsop.ECOVERED, "a test", &fsop.LockTest{Object: f.file, Owner: tries.Owner, Range: tries.Range})
	f.wants(fsop.ECOVERED, "a try", tries)
	f.wants(fsop.EAGAIN, "a lock that polls", polls)
	f.wants(fsop.ECOVERED, "a lock that would queue", queues)
	if locks := f.by(fsop.LocalFrontEnd, nil, &fsop.ListLocks{}).(*fsop.ListLocksResult).Locks; len(locks) == 0 || !locks[0].IsCover() {
		t.Errorf("the list has %+v", locks)
	}
	f.wants(fsop.OK, "Uncover", f.end(fsop.CoveredLock{Range: fsop.LockRange{Length: 1}, Exclusive: true}))
	f.wants(fsop.ENOTHELD, "Uncover again", f.end())
	f.wants(fsop.OK, "a free byte", tries)
	f.wants(fsop.EAGAIN, "the byte under the cover", f.byteOf(stranger, 0, false))
}

func TestCoversPauseWhereOthersWantTheFile(t *testing.T) {
	for name, c := range map[string]struct {
		lasts fsop.Time
		args  func(f *covering) fsop.Args
	}{
		"a lock":    {10 * fsop.Second, func(f *covering) fsop.Args { return f.byteOf(stranger, 0, true) }},
		"a test":    {10 * fsop.Second, func(f *covering) fsop.Args { return &fsop.PauseCovers{Ino: f.file.Ino} }},
		"all files": {fsop.CoverPauseAll, func(*covering) fsop.Args { return &fsop.PauseCovers{} }},
	} {
		f := newCovering(t, fsop.LevelCovers)
		f.asks(true)
		f.by(fsop.FirstGateway, nil, c.args(f))
		f.release()
		f.now += c.lasts - fsop.Second
		during := f.asks(true)
		f.release()
		f.now += 2 * fsop.Second
		if after := f.asks(true); during || !after {
			t.Errorf("after %s there is a cover during the pause: %t, and afterwards: %t", name, during, after)
		}
	}
}

func TestASharedCoverGivesNoExclusiveLock(t *testing.T) {
	f := newCovering(t, fsop.LevelCovers)
	f.asks(false)
	reads, writes := f.byteOf(f.client, 0, false), f.byteOf(f.client, 1, true)
	reads.Reclaim, writes.Reclaim = true, true
	f.wants(fsop.OK, "a shared reclaim", reads)
	f.wants(fsop.EAGAIN, "an exclusive reclaim", writes)
	f.wants(fsop.OK, "Uncover", f.end(fsop.CoveredLock{Range: writes.Range, Exclusive: true}))
	f.holds(fsop.Holding{Ino: f.file.Ino, SVID: 7, OH: "mark", Range: reads.Range})
}

func TestOnlyTheCoverThatAWriteNamesPassesItsFence(t *testing.T) {
	f := newCovering(t, fsop.LevelCovers)
	f.asks(true)
	for number, want := range []fsop.Status{fsop.ENOTHELD, fsop.OK, fsop.ENOTHELD} {
		fence := &fsop.Arrival{Client: f.client, Fenced: true, Owner: 1, Cover: uint16(number)}
		if got := f.from("", fence, &fsop.Write{Object: f.file, Data: []byte("x")}).Code(); got != want {
			t.Errorf("a write under cover %d has status %d, want %d", number, got, want)
		}
	}
}

func TestACoverReservesRoomForItsLocks(t *testing.T) {
	f := newCovering(t, fsop.LevelCovers)
	f.asks(false)
	taken := 0
	for f.by(fsop.FirstGateway, nil, f.byteOf(stranger, 2*uint64(taken), false)).Code() == fsop.OK {
		taken++
	}
	var locks []fsop.CoveredLock
	var want []fsop.Holding
	for i := range uint64(fsop.CoveredMax) {
		span := fsop.LockRange{Offset: 2 * i, Length: 1}
		locks = append(locks, fsop.CoveredLock{Range: span})
		want = append(want, fsop.Holding{Ino: f.file.Ino, SVID: 7, OH: "mark", Range: span})
	}
	f.wants(fsop.OK, "Uncover", f.end(locks...))
	f.holds(want...)
	if taken+len(want) > lock.PerFileMax {
		t.Errorf("the file has %d locks", taken+len(want))
	}
	f.release()
	if f.asks(false) {
		t.Error("a nearly full file gets a cover")
	}
}
