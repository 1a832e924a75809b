package client

import (
	"context"

	"bfsd/replica/lease"
)

// awaitLease implements lease.Client.Await.
func (c *Client) awaitLease(ctx context.Context, number uint64) bool {
	h := c.leasing.holder
	heard := make(chan struct{}, 1)
	h.Lock()
	c.leasing.waiting[heard] = struct{}{}
	h.Unlock()
	defer func() {
		h.Lock()
		defer h.Unlock()
		delete(c.leasing.waiting, heard)
	}()
	for {
		h.Lock()
		h.Want(number)
		h.Unlock()
		leased := c.renew()
		h.Lock()
		granted, doubtful := h.Granted(number), h.Doubtful(number)
		h.Unlock()
		if granted || doubtful || !leased {
			return granted
		}
		// Without an answer, the usual renewal repeats the question, until the last lease has ended.
		stop := c.cfg.Time.AfterFunc(lease.Renewed, func() { signal(heard) })
		err := c.await(ctx, heard)
		stop()
		if err != nil {
			return false
		}
	}
}

// wakeWaiting has those in awaitLease look again. It needs the Holder's mutex.
func (f *leasing) wakeWaiting() {
	for heard := range f.waiting {
		signal(heard)
	}
}

// signal fills a channel with room for one signal, unless it is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
