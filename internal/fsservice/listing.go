package fsservice

import (
	"context"

	"bfsd/internal/fsop"
	"bfsd/replica/promise"
)

// cachesListing reports whether the cache could take the inodes of a listing now.
func (f *Follower) cachesListing(a *fsop.ReadDir) bool {
	epoch, _, holds := f.client.Follows()
	f.mu.RLock()
	defer f.mu.RUnlock()
	return a.Plus && !a.Dir.InSnapshot() && holds && f.epoch == epoch && f.copy.Rules() >= fsop.RulesACL
}

// list asks for a part of a directory that is too large for the cache, and caches its inodes. By
// NFS 3, ls -l goes on to ask for the lists of each file.
func (f *Follower) list(ctx context.Context, op fsop.Op, a *fsop.ReadDir) (fsop.Result, *fsop.Answer, error) {
	epoch, _, _ := f.client.Follows()
	op.Args = &fsop.ObserveListing{Listing: *a}
	r, err := f.call(ctx, &op, false)
	if err != nil {
		return nil, nil, err
	}
	result := r.result.(*fsop.ObserveListingResult)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.epoch == epoch && !r.Ordered {
		f.take(new(fsop.Observe), &fsop.ObserveResult{Head: result.Head, Facts: result.Facts}, r.At)
	}
	return &result.ReadDirResult, r.answer, nil
}

// take gives the cache what the replicas have observed at a place. The caller holds mu.
func (f *Follower) take(a *fsop.Observe, r *fsop.ObserveResult, at promise.Place) {
	f.limit()
	if !f.copy.Learn(a, r, func(ino uint64) bool { return f.ledger.Learn(promise.Object(ino), at) }) {
		f.clear(promise.Place{})
	}
}
