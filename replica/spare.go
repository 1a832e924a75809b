package replica

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
)

// A disk that cannot be read now may be readable in a moment: a storage network is away, perhaps for all replicas at
// once. If each of them began anew, they would all be in doubt, and wait for each other for good, although nothing was
// lost. So a starting replica first waits. If the disk stays unreadable, as with a bad sector, it sets its store aside
// and fetches everything. As long as it has not voted without that store, it goes on trying to read it, and takes it back
// if it can.

// readPatience is how long a starting replica waits for its disk. All other times are parts of it.
const readPatience = time.Minute

// spare watches the store that was set aside because the disk could not be read.
type spare struct {
	options  store.Options
	patience time.Duration
	kept     atomic.Bool // the store may still be taken back
	sought   bool        // this start knows whether there is one
}

// Reopen returns a channel that is closed when the replica should be started anew: its disk can be read again, or has lost a page.
func (n *Node) Reopen() <-chan struct{} { return n.reopen }

// readPatiently is readStore that tries again while the disk cannot be read.
func (st *storage) readPatiently(o Options) (rec pbft.Recovered, stable *transfer.Checkpoint[Snapshot], err error) {
	empty := st.service.Snapshot()
	defer empty.Release()
	began, wait := time.Now(), st.spare.patience/600
	defer st.loading.Waits(false)
	for tries := 0; ; tries++ {
		if err = st.takeBack(); err == nil {
			rec, stable, err = st.readStore(st.spare.options, o.Genesis)
		}
		var damage *store.DamageError
		if !errors.As(err, &damage) {
			if tries > 0 && err == nil {
				st.log.Warn("the disk can be read again", "replica", st.self, "dir", o.StoreDir, "waited", time.Since(began))
			}
			return rec, stable, err
		}
		st.service.Rollback(empty)
		if !damage.Unread || time.Since(began) >= st.spare.patience {
			return rec, stable, err
		}
		if tries == 0 {
			st.log.Error("the disk cannot be read at the moment; the replica tries again. See the kernel's log, and check the disk or the storage network",
				"replica", st.self, "dir", o.StoreDir, "for at most", st.spare.patience, "err", damage.What)
		}
		st.loading.Waits(true)
		st.observer.StoreFault("unreadable")
		select {
		case <-time.After(wait):
		case <-o.Stop:
			return rec, nil, fmt.Errorf("replica %d: stopped while it waited for its disk: %s", st.self, damage.What)
		}
		wait = min(2*wait, st.spare.patience/12)
	}
}

// takeBack puts the store that was set aside back, if that is safe and it can be read now. It does so once for each start.
func (st *storage) takeBack() error {
	if st.spare.sought {
		return nil
	}
	so := &st.spare.options
	taken, err := store.TakeBack(*so)
	if taken {
		st.log.Warn("the store that was set aside can be read again, and is in use again", "replica", st.self, "dir", so.Dir)
	}
	beside, unseen := store.Spare(so.FS, so.Dir)
	if unseen != nil {
		return fmt.Errorf("replica %d: %w", st.self, unseen)
	}
	if st.spare.sought = true; err != nil {
		st.log.Error("the store that was set aside is not used", "replica", st.self, "dir", so.Dir, "err", err)
	}
	if beside != "" {
		st.spare.kept.Store(true)
		so.Lost = &store.DamageError{Kind: store.KindDatabase, What: "the disk could not read the store, which is now " + beside}
	}
	return nil
}

// watchSpare tries to read the store that was set aside, until that works or the replica votes without it.
func (st *storage) watchSpare(ctx context.Context) {
	wait := st.spare.patience / 6
	for st.spare.kept.Load() {
		if !ctxtime.Sleep(ctx, wait) {
			return
		}
		dir, err := store.Spare(st.spare.options.FS, st.spare.options.Dir)
		if err != nil || dir == "" {
			continue
		}
		began := time.Now()
		if err = store.Readable(st.spare.options, dir); err == nil && st.spare.kept.Load() {
			st.log.Warn("the store that was set aside can be read again; the replica starts anew with it", "replica", st.self, "dir", dir)
			st.startAnew()
			return
		}
		st.log.Debug("the store that was set aside still cannot be read", "replica", st.self, "dir", dir, "err", err)
		wait = max(st.spare.patience/6, 10*time.Since(began)) // reading much takes long
	}
}

// giveUpSpare makes sure that the store set aside is never taken back.
func (st *storage) giveUpSpare() {
	if !st.spare.kept.Load() {
		return
	}
	if err := store.GiveUpSpare(st.spare.options.FS, st.spare.options.Dir); err != nil {
		st.storeFailed(err)
		return
	}
	st.spare.kept.Store(false)
}

// dropStaleSpare gives up the spare once the store in its place has entered a later epoch. That store
// counts as new, so its replica vouches for others at once, which is a promise.
func (st *storage) dropStaleSpare() error {
	if st.store.Epoch() == 0 || !st.store.Condition().New || !st.spare.kept.Swap(false) {
		return nil
	}
	return store.GiveUpSpare(st.spare.options.FS, st.spare.options.Dir)
}
