package fsservice

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"bfsd/fsstate"
)

// A reader of a large file has several pieces in flight, and each piece keeps a core busy. If the replicas and the front end share a few
// cores, a change then waits for a core at each of its twenty steps from thread to thread. So beside small changes, pieces take turns, and
// leave a core free. Without such changes at this front end, readers keep all cores.

const (
	// turnsLast is how long pieces take turns after a small change has met one, because a program that makes a change mostly makes more.
	turnsLast = 100 * time.Millisecond
	// turnPatience is how long a piece waits before it goes without a turn: behind many readers, a slow disk or a faulty replica. It is
	// enough for the five pieces of one reader, and well below aheadLate.
	turnPatience = 100 * time.Millisecond
)

// turns limits the pieces of large files in flight beside small changes. A nil *turns limits nothing.
type turns struct {
	bytes  *semaphore.Weighted
	pieces atomic.Int64              // in flight or waiting, with a turn or without
	met    atomic.Pointer[time.Time] // when a small change last met a piece
	taken  atomic.Uint64
}

// ShareCores says that all replicas run on the front end's machine, whose cores are fewer than these processes. It must come before Invoke.
func (f *Follower) ShareCores(cores int) { f.turns = newTurns(cores) }

func newTurns(cores int) *turns {
	return &turns{bytes: semaphore.NewWeighted(int64(max(1, cores-1)) * fsstate.IOMax)}
}

// enter waits until an operation may go to the replicas, or ctx ends. The caller must call leave when the operation has ended.
func (t *turns) enter(ctx context.Context, args fsstate.Args) (leave func()) {
	if t == nil {
		return func() {}
	}
	// A small file, the beginning of a large one and a few pages from its middle would wait for longer than they take.
	if r, ok := args.(*fsstate.Read); ok && r.Offset > 0 && r.Count > fsstate.ContentsMax {
		t.pieces.Add(1)
		held := t.take(ctx, int64(min(r.Count, fsstate.IOMax)))
		return func() {
			t.bytes.Release(held)
			t.pieces.Add(-1)
		}
	}
	if smallChange(args) && t.pieces.Load() > 0 {
		t.met.Store(new(time.Now()))
	}
	return func() {}
}

// smallChange leaves out large writes, which mostly belong to a copy of the file that is being read.
func smallChange(args fsstate.Args) bool {
	w, writes := args.(*fsstate.Write)
	return !args.Kind().ReadOnly() && (!writes || !w.Large())
}

// take waits for the turn of a piece of so many bytes. It returns them, or 0 if the piece goes without a turn.
func (t *turns) take(ctx context.Context, bytes int64) (held int64) {
	if met := t.met.Load(); met == nil || time.Since(*met) >= turnsLast {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, turnPatience)
	defer cancel()
	if t.bytes.Acquire(ctx, bytes) != nil {
		return 0
	}
	t.taken.Add(1)
	return bytes
}

// count returns how many pieces have taken a turn.
func (t *turns) count() uint64 {
	if t == nil {
		return 0
	}
	return t.taken.Load()
}
