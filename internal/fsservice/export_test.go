package fsservice

import (
	"context"

	"bfsd/fsstate"
	"bfsd/replica/promise"
)

// Sent counts the calls to the replicas.
func (f *Follower) Sent() uint64 { return f.client.Stats().Invoked }

// Known counts the objects in the ledger.
func (f *Follower) Known() int {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.ledger.Known()
}

// BeginChange notes a change of a file that never ends.
func (f *Follower) BeginChange(file fsstate.Handle) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ledger.Begin([]promise.Object{promise.Object(file.Ino)})
}

// AssumeEarlierRules lasts until the next read lease begins.
func (f *Follower) AssumeEarlierRules() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dumb = true
}

// Ask is Invoke without the cache.
func (f *Follower) Ask(ctx context.Context, op *fsstate.Op, unordered bool) (fsstate.Result, *fsstate.Answer, error) {
	r, err := f.call(ctx, op, unordered)
	return r.result, r.answer, err
}

// Trim clears the copy if it is too large for a process with so much memory, and counts its records.
func (f *Follower) Trim(memory int64) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limitTo(memory)
	return int(f.copy.Len())
}
