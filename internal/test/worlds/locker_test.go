package worlds

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

const (
	lockedFiles = 16
	// lockedFor is how long all lockers use one file. Once they have met, it gets no more covers.
	lockedFor = 600 * time.Millisecond
)

// heldLock is the lock of a file4.
type heldLock struct {
	offset, length uint64
	exclusive      bool
	state          nfsv4.Stateid4
}

func (h *heldLock) conflicts(o *heldLock) bool {
	return (h.exclusive || o.exclusive) && h.offset < o.offset+o.length && o.offset < h.offset+h.length
}

func (h *heldLock) kind() nfsv4.NfsLockType4 {
	if h.exclusive {
		return nfsv4.WRITE_LT
	}
	return nfsv4.READ_LT
}

func (f *file4) askLock(ctx context.Context, l *slot, h *heldLock, reclaims bool) error {
	owner := nfsv4.OpenToLockOwner4{OpenStateid: f.state, LockOwner: nfsv4.StateOwner4{Clientid: f.session.clientID, Owner: f.owner}}
	args := nfsv4.Lock4args{Locktype: h.kind(), Reclaim: reclaims, Offset: h.offset, Length: h.length, Locker: &nfsv4.Locker4_TRUE{OpenOwner: owner}}
	res, err := f.session.sequence(ctx, l, f.put, &nfsv4.NfsArgop4_OP_LOCK{Oplock: args})
	if err == nil {
		h.state = res[1].(*nfsv4.NfsResop4_OP_LOCK).Oplock.(*nfsv4.Lock4res_NFS4_OK).Resok4.LockStateid
		f.lock = h
	}
	return err
}

func (f *file4) reclaimLock(ctx context.Context, l *slot) error {
	if f.lock == nil {
		return nil
	}
	return whileDelayed(ctx, func() error { return f.askLock(ctx, l, f.lock, true) })
}

func (f *file4) writeLocked(ctx context.Context) error {
	return f.session.inSlot(ctx, func(l *slot) error {
		write := nfsv4.Write4args{Stateid: f.lock.state, Offset: f.lock.offset, Data: []byte{1}}
		_, err := f.session.sequence(ctx, l, f.put, &nfsv4.NfsArgop4_OP_WRITE{Opwrite: write})
		return err
	})
}

func (f *file4) unlock(ctx context.Context) error {
	return f.session.inSlot(ctx, func(l *slot) error {
		args := nfsv4.Locku4args{Locktype: f.lock.kind(), LockStateid: f.lock.state, Offset: f.lock.offset, Length: f.lock.length}
		_, err := f.session.sequence(ctx, l, f.put, &nfsv4.NfsArgop4_OP_LOCKU{Oplocku: args})
		if err == nil {
			f.lock = nil
		}
		return err
	})
}

// lockClaim is a lock from its first call to the answer to its last. Its holder is sure of it only
// between the grant and the call that releases it.
type lockClaim struct {
	*heldLock
	file    int
	sure    bool
	opposed bool // a conflicting claim has existed beside it
}

// lockClaims are the present ones of all machines.
type lockClaims struct {
	mu  sync.Mutex
	all []*lockClaim
}

func (s *lockClaims) rivals(c *lockClaim) []*lockClaim {
	return slices.DeleteFunc(slices.Clone(s.all), func(o *lockClaim) bool { return o == c || o.file != c.file || !o.conflicts(c.heldLock) })
}

func (s *lockClaims) begin(c *lockClaim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.rivals(c) {
		c.opposed, o.opposed = true, true
	}
	s.all = append(s.all, c)
}

func (s *lockClaims) answer(c *lockClaim, granted bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.sure = granted
	if granted && slices.ContainsFunc(s.rivals(c), func(o *lockClaim) bool { return o.sure }) {
		return fmt.Errorf("two machines hold a lock of file %d", c.file)
	}
	if !granted && !c.opposed {
		return fmt.Errorf("a free range of file %d is refused", c.file)
	}
	return nil
}

func (s *lockClaims) release(c *lockClaim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.sure = false
}

func (s *lockClaims) end(c *lockClaim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(o *lockClaim) bool { return o == c })
}

// lockEvents counts over many worlds what must not be missing from them.
type lockEvents struct{ fromMemory, refusals, killsInCovers atomic.Int64 }

// locker is a program on a gateway's own machine.
type locker struct {
	w      *life
	mount  *mount4
	files  []*file4
	claims *lockClaims
	events *lockEvents
	dying  atomic.Bool // its gateway is about to be killed, or down
}

func (u *locker) step(ctx context.Context, rng *rand.Rand) error {
	file := int(time.Now().UnixNano()/int64(lockedFor)) % lockedFiles
	for range 1 + rng.IntN(6) {
		err := u.turn(ctx, rng, file)
		if err != nil {
			return fmt.Errorf("%s: %w", u.mount, err)
		}
	}
	return nil
}

// turn takes a lock, perhaps writes, and releases it.
func (u *locker) turn(ctx context.Context, rng *rand.Rand, file int) error {
	f := u.files[file]
	c := &lockClaim{heldLock: &heldLock{offset: rng.Uint64N(3), length: 1 + rng.Uint64N(2), exclusive: rng.IntN(3) > 0}, file: file}
	u.claims.begin(c)
	defer u.claims.end(c)
	began := time.Now()
	err := f.session.inSlot(ctx, func(l *slot) error { return f.askLock(ctx, l, c.heldLock, false) })
	if refused(err, nfsv4.NFS4ERR_DENIED) {
		u.events.refusals.Add(1)
		return u.claims.answer(c, false)
	}
	if err != nil {
		return err
	}
	covered := time.Since(began) < 100*time.Microsecond // no replica is that near
	if covered {
		u.events.fromMemory.Add(1)
	}
	if err := u.claims.answer(c, true); err != nil {
		return err
	}
	u.mayKill(rng, covered)
	time.Sleep([]time.Duration{0, 0, 0, 20 * time.Millisecond, 120 * time.Millisecond}[rng.IntN(5)])
	if c.exclusive && rng.IntN(3) == 0 {
		if err := f.writeLocked(ctx); err != nil {
			return fmt.Errorf("a write under a lock: %w", err)
		}
	}
	u.claims.release(c)
	if err := f.unlock(ctx); err != nil {
		return err
	}
	u.claims.end(c)
	u.mayKill(rng, false)
	return nil
}

// mayKill kills the gateway at once, or during one of the next calls.
func (u *locker) mayKill(rng *rand.Rand, covered bool) {
	if rng.IntN(20) != 0 {
		return
	}
	g, down := u.mount.gateway, world.Span(rng, 10*time.Millisecond, 500*time.Millisecond)
	delay := world.Span(rng, 10*time.Microsecond, 120*time.Millisecond)
	u.w.background.Go(func() {
		if !u.dying.CompareAndSwap(false, true) {
			return
		}
		defer u.dying.Store(false)
		time.Sleep(delay)
		if covered && delay < time.Millisecond {
			u.events.killsInCovers.Add(1)
		}
		g.Kill()
		u.w.Tracef("%s: killed", g.Name)
		time.Sleep(down)
		g.Launch()
	})
}

// newLocker restarts a gateway as one for its own machine. Its client recovers as soon as it is told to.
func (w *life) newLocker(g *world.Gateway, claims *lockClaims, events *lockEvents) *locker {
	w.Must(g.Stop())
	g.Netns = "own"
	w.Must(g.Start())
	u := &locker{w: w, mount: w.newMount4(g), claims: claims, events: events}
	for i := range lockedFiles {
		name := fmt.Sprint("locked", i)
		if g == w.Gateways[0] {
			_, err := u.mount.create(w.Context(), "", name, 0o666)
			w.Must(err)
		}
		f, _, err := u.mount.openPath(w.Context(), name, nfsv4.OPEN4_SHARE_ACCESS_BOTH, existing)
		w.Must(err)
		u.files = append(u.files, f)
	}
	return u
}

func (u *locker) renew(ctx context.Context, _ *rand.Rand) error {
	_, err := u.mount.call(ctx)
	return err
}

func (w *life) runLockers(rng *rand.Rand, events *lockEvents) {
	w.mounts = nil // only the lockers kill gateways
	claims, users, renewals := new(lockClaims), w.newUserGroup(), w.newUserGroup()
	defer users.abandon()
	defer renewals.abandon()
	var lockers []*locker
	for _, g := range w.Gateways {
		lockers = append(lockers, w.newLocker(g, claims, events))
	}
	for _, u := range lockers {
		users.add(fork(rng), 50*time.Millisecond, u.step)
		renewals.add(fork(rng), 200*time.Millisecond, u.renew)
	}
	time.Sleep(lockedFiles * lockedFor) // before the replicas fail, too
	users.runThroughFaults(rng, nil)
	close(renewals.enough)
	renewals.running.Wait()
	w.Until("the gateways' restarts", func() bool {
		return !slices.ContainsFunc(lockers, func(u *locker) bool { return u.dying.Load() || !u.mount.gateway.Started() })
	})
}

func TestWorldsThatLock(t *testing.T) {
	tier.Check(t)
	first, count := tier.Drawn(t), tier.Stretch(tier.Daily(2, 20), 100)
	if os.Getenv("BFSD_SEED") != "" {
		first, count = tier.Seed(t, first), 1
	}
	count = tier.Size(t, count)
	events := new(lockEvents)
	for i := range uint64(count) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			live(t, first+i, func(w *life, rng *rand.Rand) { w.runLockers(rng, events) })
		})
	}
	counts := []int64{events.fromMemory.Load(), events.refusals.Load(), events.killsInCovers.Load()}
	t.Logf("locks from memory, refusals, and kills under a cover: %v", counts)
	if count >= 20 && slices.Contains(counts, 0) {
		t.Error("the worlds lack one of these")
	}
}
