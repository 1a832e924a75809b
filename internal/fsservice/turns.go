package fsservice

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"bfsd/fsstate"
)

// A reader of a large file has several pieces in flight, and each piece keeps a core busy. If the replicas and the front end share a few
// cores, a change then waits for a core at each of its twenty steps from thread to thread. So beside small changes, pieces take turns, and
// leave a core free. A reader that has the front end to itself keeps all cores.

const (
	// turnsLast is how long pieces take turns after a small change has met one, because a program that makes a change mostly makes more.
	turnsLast = time.Second
	// turnMost is the longest turn. A piece that takes longer waits for a disk or a faulty replica, not for a core, and must not hold up
	// other readers.
	turnMost = 50 * time.Millisecond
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

// enter waits until an operation may go to the replicas. Unless it fails, the caller must call leave when they have answered.
func (t *turns) enter(ctx context.Context, args fsstate.Args) (leave func(), err error) {
	if t == nil {
		return func() {}, nil
	}
	// A small file, the beginning of a large one and a few pages from its middle would wait for longer than they take.
	if r, ok := args.(*fsstate.Read); ok && r.Offset > 0 && r.Count > fsstate.ContentsMax {
		return t.take(ctx, int64(min(r.Count, fsstate.IOMax)))
	}
	if smallChange(args) && t.pieces.Load() > 0 {
		t.met.Store(new(time.Now()))
	}
	return func() {}, nil
}

// smallChange leaves out large writes, or a copy of a large file would slow down its own reads.
func smallChange(args fsstate.Args) bool {
	w, writes := args.(*fsstate.Write)
	return !args.Kind().ReadOnly() && !(writes && w.Large())
}

// take is enter for a piece of so many bytes.
func (t *turns) take(ctx context.Context, bytes int64) (leave func(), err error) {
	t.pieces.Add(1)
	if met := t.met.Load(); met == nil || time.Since(*met) >= turnsLast {
		return func() { t.pieces.Add(-1) }, nil
	}
	if err := t.bytes.Acquire(ctx, bytes); err != nil {
		t.pieces.Add(-1)
		return nil, fmt.Errorf("waiting for other large reads: %w", err)
	}
	t.taken.Add(1)
	end := sync.OnceFunc(func() { t.bytes.Release(bytes) })
	timer := time.AfterFunc(turnMost, end)
	return func() {
		timer.Stop()
		end()
		t.pieces.Add(-1)
	}, nil
}

// count returns how many pieces have taken a turn.
func (t *turns) count() uint64 {
	if t == nil {
		return 0
	}
	return t.taken.Load()
}
