package main

import (
	"context"
	"errors"
	"sync"
)

// turns lets two runs work one at a time, a step each. A virtual machine changes its speed within seconds, so whole runs differ by a
// fifth, and neighboring steps by a few percent. Only the run whose turn it is executes, so the two share a benchmark without locks.
type turns struct {
	baton chan struct{} // unbuffered: its receiver has the turn
	ended bool          // one of the runs has ended
}

// pass gives the other run a turn, and waits for the next one. A run that is alone has nil.
func (t *turns) pass() {
	if t != nil && !t.ended {
		t.baton <- struct{}{}
		<-t.baton
	}
}

// inTurns runs first until it passes, then second, and so on.
func inTurns(first, second func(*turns)) {
	t := &turns{baton: make(chan struct{})}
	run := func(f func(*turns)) {
		f(t)
		if !t.ended {
			t.ended = true
			t.baton <- struct{}{}
		}
	}
	var other sync.WaitGroup
	other.Go(func() {
		<-t.baton
		run(second)
	})
	run(first)
	other.Wait()
}

// observeTwins makes one run of each of two twins. ok is false if one of them failed.
func (b *benchmark) observeTwins(ctx context.Context, first, second trial, run int) (ok bool, err error) {
	var oks [2]bool
	var errs [2]error
	// A fault, a prober or another machine would go on during the twin's turn.
	if first.fault.strike != nil || b.probes() || first.workers() > 1 {
		if oks[0], errs[0] = b.observe(ctx, first, run, nil); errs[0] == nil {
			oks[1], errs[1] = b.observe(ctx, second, run, nil)
		}
	} else {
		inTurns(
			func(t *turns) { oks[0], errs[0] = b.observe(ctx, first, run, t) },
			func(t *turns) { oks[1], errs[1] = b.beside.observe(ctx, second, run, t) })
	}
	return oks[0] && oks[1], errors.Join(errs[:]...)
}
