package fsstate

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/lock"
	"bfsd/internal/test/tier"
)

// newLockWorld is lockWorld under LevelLocks.
func newLockWorld(t testing.TB) (*world, fsop.Handle) {
	w := newWorld(t, Config{Duplicates: 16, FeatureLevel: fsop.LevelLocks})
	return w, w.create(alice, w.root(), "f", 0o644)
}

// The lock daemon of macOS puts its own number into each handle. After a restart of the daemon, its clients must still own their
// locks.
func TestOwnersAreProcessesWhateverTheirHandle(t *testing.T) {
	w, f := newLockWorld(t)
	before, after, other := w.locker("1", 1), w.locker("1", 1), w.locker("2", 2)
	after.owner.OH = "another"
	before.takes(f, 0, 10)
	after.takes(f, 5, 10)
	if got := w.held(f); got != "1 exclusive 0-14" {
		t.Errorf("held: %s", got)
	}
	if r := other.do(&fsop.LockTest{Object: f, Owner: other.owner}).(*fsop.LockTestResult); r.Holder == nil || r.Holder.Owner != after.owner {
		t.Errorf("the holder is %+v", r.Holder)
	}
	other.waits(f, 0, 1)
	other.owner.OH = "new"
	other.waits(f, 0, 1) // keeps its place; the callback has the new handle
	after.unlocks(f, 0, 0)
	if got := w.held(f); got != "2 exclusive 0-0" {
		t.Errorf("held: %s", got)
	}
	if g := w.wantGrants("front", 2)[0]; g.Owner != other.owner {
		t.Errorf("granted to %+v", g.Owner)
	}
	before.want(fsop.EAGAIN, before.args(f, 0, 1, true, true))
	after.want(fsop.OK, &fsop.LockCancel{Object: f, Owner: after.owner, Range: fsop.LockRange{Length: 1}, Exclusive: true})
}

// Locks that one process took by two handles at level 1 have one owner at later levels: it can release them, and the
// state is sound.
func TestLocksOfLevel1KeepTheirOwners(t *testing.T) {
	w, f := lockWorld(t)
	one, two, other := w.locker("1", 1), w.locker("1", 1), w.locker("2", 2)
	two.owner.OH = "two"
	for _, p := range []*locker{one, two} {
		p.want(fsop.OK, p.args(f, 0, 10, false, false))
	}
	one.takes(f, 20, 1)
	two.takes(f, 21, 1)
	two.waits(f, 20, 1)
	other.waits(f, 0, 0)
	w.fs.Raise(fsop.LevelLocks)
	other.want(fsop.EAGAIN, other.args(f, 21, 1, true, false))
	two.takes(f, 20, 1)
	one.unlocks(f, 0, 0)
	if got := w.held(f); got != "2 exclusive 0-9223372036854775807" {
		t.Errorf("held: %s", got)
	}
}

// A process owns its locks from the time of level 1, which did not record its server.
func TestLocksOfLevel1HaveNoServer(t *testing.T) {
	w, f := lockWorld(t)
	p, q := w.locker("1", 0), w.locker("2", 0)
	p.takes(f, 0, 10)
	q.waits(f, 5, 1)
	w.fs.Raise(fsop.LevelLocks)
	p.takes(f, 8, 4)
	q.waits(f, 5, 1)
	if r := p.do(&fsop.LockTest{Object: f, Owner: p.owner, Exclusive: true}).(*fsop.LockTestResult); r.Status != fsop.OK {
		t.Errorf("its own locks conflict: %+v", r.Holder)
	}
	if got := w.held(f); got != "0 exclusive 0-11" {
		t.Errorf("held: %s", got)
	}
	p.unlocks(f, 0, 0)
	w.wantGrants("front", 0)
}

// Behind an address translation, a front end that takes over from another has another address than that one, but its clients do
// not see this. They can still unlock.
func TestUnlockThroughATranslatedAddress(t *testing.T) {
	w, f := newLockWorld(t)
	p, q := w.locker("1", 0), w.locker("1", 0)
	q.server = "192.0.2.98"
	p.takes(f, 0, 10)
	q.want(fsop.EAGAIN, q.args(f, 0, 10, true, false)) // it may be another process
	q.unlocks(f, 0, 0)
	if got := w.held(f); got != "" {
		t.Errorf("held: %s", got)
	}
}

// watches lets time pass while front ends report that the clients with these numbers are alive.
func (w *world) watches(d fsop.Time, alive ...uint64) {
	w.Helper()
	for ; d > 0; d -= fsop.LockExpiry {
		w.now += min(d, fsop.LockExpiry)
		op := fsop.EncodeOp(&fsop.Op{Args: &fsop.LockRenew{Clients: alive}})
		if r, err := fsop.DecodeResult(fsop.KindLockRenew, w.fs.ExecuteOwn(op, w.now)); err != nil || r.Code() != fsop.OK {
			w.Fatal(r, err)
		}
	}
}

// A client need not say anything while it holds a lock, and its firewall may block calls to it. After a day its locks give way to
// others.
func TestLocksOfASilentClient(t *testing.T) {
	w, f := newLockWorld(t)
	silent, alive, next := w.locker("1", 1), w.locker("2", 2), w.locker("3", 3)
	silent.takes(f, 0, 1)
	alive.takes(f, 1, 1)
	w.watches(fsop.LockSilence-fsop.LockExpiry, 2)
	next.want(fsop.EAGAIN, next.args(f, 0, 1, true, false))
	w.watches(2*fsop.LockExpiry, 2)
	next.takes(f, 0, 1)
	next.want(fsop.EAGAIN, next.args(f, 1, 1, true, false))
}

// While the group is down, or no front end runs, nobody can hear the clients. Their silence counts from the end of the outage.
func TestLocksAfterAnOutage(t *testing.T) {
	w, f := newLockWorld(t)
	holder, next := w.locker("1", 1), w.locker("2", 2)
	holder.takes(f, 0, 0)
	w.watches(fsop.LockExpiry)
	w.now += 10 * fsop.LockSilence
	next.want(fsop.EAGAIN, next.args(f, 0, 0, true, false))
	w.watches(fsop.LockSilence - fsop.LockExpiry)
	next.want(fsop.EAGAIN, next.args(f, 0, 0, true, false))
	w.watches(3 * fsop.LockExpiry)
	next.takes(f, 0, 0)
}

// In a corrupt state a lock may outlast its expired client. Requests for it must get an answer nevertheless.
func TestALockThatOutlastsItsClient(t *testing.T) {
	for _, level := range []fsop.FeatureLevel{fsop.LevelFirst, fsop.LevelLocks, fsop.LevelLostLocks} {
		w := newWorld(t, Config{FeatureLevel: level})
		f := w.create(alice, w.root(), "f", 0o644)
		dead, next := w.locker("1", 1), w.locker("2", 2)
		dead.takes(f, 0, 0)
		w.fs.tree.Delete(lock.IndexKey(1, f.Ino))
		w.watches(fsop.LockSilence + 2*fsop.LockExpiry)
		if r := next.run(next.args(f, 0, 0, true, false)); r.Status != fsop.EAGAIN {
			t.Errorf("level %d: status %d", level, r.Status)
		}
	}
}

// Two virtual machines behind one address have the same name, and one has restarted more often.
func TestTwoMachinesWithTheSameNameAndAddress(t *testing.T) {
	w, f := newLockWorld(t)
	g := w.create(alice, w.root(), "g", 0o666)
	a, b, other := w.locker("1", 1), w.locker("1", 1), w.locker("2", 2)
	a.state, b.state = 3, 5
	a.takes(f, 0, 0)
	b.takes(g, 0, 0)
	b.want(fsop.EAGAIN, b.args(f, 0, 0, true, false))
	other.want(fsop.EAGAIN, other.args(f, 0, 0, true, false))
	b.want(fsop.OK, &fsop.LockRelease{Client: b.owner.Client, State: 7}) // b restarts
	other.want(fsop.OK, other.args(g, 0, 0, true, false))
	other.want(fsop.EAGAIN, other.args(f, 0, 0, true, false))
	b.state = 7
	b.want(fsop.EAGAIN, b.args(g, 0, 0, true, true))
	a.unlocks(f, 0, 0)
	other.takes(f, 0, 0)
}

// A machine that restarts again and again, and never reports it, does not fill the table.
func TestLivesOfAMachineAreBounded(t *testing.T) {
	w, f := newLockWorld(t)
	for i := range uint64(3 * lock.LivesMax) {
		p := w.locker("1", 1)
		p.state = uint32(2*i + 1)
		w.now += lock.SeenGrain
		p.takes(f, 2*i, 1)
	}
	p := w.locker("1", 2)
	p.want(fsop.OK, &fsop.Share{Object: f, Owner: p.owner, Access: fsop.ShareRead}) // without an NSM state
	if n := w.fs.view().locks().Records(); n != lock.LivesMax+1 {
		t.Errorf("%d lives have locks, %d at most", n-1, lock.LivesMax)
	}
}

// The table is full of locks of expired clients, but its oldest clients are alive. Evicting an expired client may grant its lock
// to a waiting one, which then conflicts with the new request.
func TestAFullTableEvictsExpiredClients(t *testing.T) {
	tier.Slow(t)
	w, f := newLockWorld(t)
	files := 0
	file := func() fsop.Handle {
		files++
		return w.create(alice, w.root(), fmt.Sprint(files), 0o666)
	}
	var alive []uint64
	for i := range lock.ReapMax - 1 {
		w.locker(fmt.Sprint("alive", i), 1).fill(file(), 1)
		alive = append(alive, uint64(i+1))
	}
	waits, dead := w.locker("waits", 1), w.locker("dead", 1)
	waits.takes(file(), 0, 0)
	alive = append(alive, lock.ReapMax)
	dead.takes(f, 0, 1)
	waits.waits(f, 0, 2)
	for i := 0; w.fs.view().locks().Records() < lock.RecordsMax; i++ {
		w.locker(fmt.Sprint("dead", i), 1).fill(file(), int(min(lock.PerFileMax, lock.RecordsMax-w.fs.view().locks().Records())))
	}
	p := w.locker("new", 1)
	want := func(s fsop.Status, f fsop.Handle, when string) {
		t.Helper()
		if r := p.run(p.args(f, 1, 1, true, false)); r.Status != s { // takes would check the whole table each time
			t.Errorf("a lock %s: status %d, want %d", when, r.Status, s)
		}
	}
	want(fsop.ENOLCK, file(), "while all are alive")
	w.watches(fsop.LockSilence+2*fsop.LockExpiry, alive...)
	want(fsop.EAGAIN, f, "that another has waited for")
	want(fsop.OK, file(), "of another file")
	if n := len(w.fs.view().locks().Clients(fsop.LocalFrontEnd, &fsop.LockClients{}).Clients); n < lock.ReapMax {
		t.Errorf("%d clients are left, %d are alive", n, lock.ReapMax)
	}
}

// A machine that has lost access to an export can still release its locks there, but nothing else.
func TestLocksInAnExportThatWasWithdrawn(t *testing.T) {
	w := newWorld(t, Config{FeatureLevel: fsop.LevelLocks, Exports: []fsop.Export{{Path: "/"}}})
	f := w.create(alice, w.root(), "f", 0o666)
	lock := func(machine string) fsop.Args {
		return &fsop.Lock{Object: f, Owner: owner(machine), Exclusive: true, Block: true}
	}
	unlock := func(machine string) fsop.Args { return &fsop.Unlock{Object: f, Owner: owner(machine)} }
	want := func(s fsop.Status, via fsop.FrontEnd, machine string, a fsop.Args) {
		t.Helper()
		if got := w.as(via, machine, alice, a).Code(); got != s {
			t.Errorf("%T by %s through %d: status %d, want %d", a, machine, via, got, s)
		}
	}
	want(fsop.OK, 1, "10.0.0.1", lock("10.0.0.1"))
	want(fsop.EAGAIN, 1, "10.0.0.3", lock("10.0.0.3"))
	if s := w.fs.admin.StorePolicy(fsop.Policy{Version: 2, Exports: []fsop.Export{
		{Path: "/", Dir: layout.RootIno, Machines: []string{"10.0.0.2/32"}, FrontEnds: []fsop.FrontEnd{1}},
	}}, nil); s != fsop.OK {
		t.Fatal(s)
	}
	want(fsop.EACCES, 1, "10.0.0.1", lock("10.0.0.1"))
	want(fsop.EACCES, 1, "10.0.0.4", unlock("10.0.0.4"))
	want(fsop.EACCES, 2, "10.0.0.1", unlock("10.0.0.1")) // through a front end without access
	want(fsop.EAGAIN, 1, "10.0.0.2", lock("10.0.0.2"))
	want(fsop.OK, 1, "10.0.0.3", &fsop.LockCancel{Object: f, Owner: owner("10.0.0.3"), Exclusive: true})
	want(fsop.OK, 1, "10.0.0.1", unlock("10.0.0.1"))
	want(fsop.EACCES, 1, "10.0.0.1", unlock("10.0.0.1"))
	want(fsop.OK, 1, "10.0.0.2", lock("10.0.0.2"))
}

// At level 1 LockLives is answered as by a release that does not know it. At later levels it distinguishes the lives
// of a machine.
func TestLockLives(t *testing.T) {
	w, f := lockWorld(t)
	op := fsop.EncodeOp(&fsop.Op{Args: &fsop.LockLives{}})
	unknown := slices.Clone(op)
	unknown[bytes.IndexByte(unknown, byte(fsop.KindLockLives))] = byte(fsop.KindEnd)
	if got, want := w.fs.ExecuteOwn(op, w.now), w.fs.ExecuteOwn(unknown, w.now); !bytes.Equal(got, want) {
		t.Errorf("ordered: %x, want %x", got, want)
	}
	got, ok := w.fs.QueryOwn(op)
	if want, _ := w.fs.QueryOwn(unknown); !ok || !bytes.Equal(got, want) {
		t.Errorf("read: %x, want %x", got, want)
	}
	w.fs.Raise(fsop.LevelLocks)
	p := w.locker("1", 1)
	p.takes(f, 0, 1)
	p.state = 5
	p.takes(f, 1, 1)
	got, _ = w.fs.QueryOwn(op)
	r, err := fsop.DecodeResult(fsop.KindLockLives, got)
	if err != nil {
		t.Fatal(err)
	}
	var told []string
	for _, l := range r.(*fsop.LockLivesResult).Lives {
		told = append(told, fmt.Sprintln(l.Number, l.Machine, l.Name, l.State, l.Last))
	}
	if d := cmp.Diff([]string{"1 192.0.2.1 1 3 false\n", "2 192.0.2.1 1 5 true\n"}, told); d != "" {
		t.Errorf("lives (-want +got):\n%s", d)
	}
}
