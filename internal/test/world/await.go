package world

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"bfsd/replica/observe"
)

// Timeout bounds each wait.
const Timeout = 2 * time.Minute

// Await waits until check succeeds, or ends the test with its last error.
func (w *World) Await(check func() error) {
	w.T.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		if time.Since(began) > Timeout {
			w.T.Fatalf("after %v: %v", Timeout, err)
		}
		time.Sleep(2*time.Millisecond + time.Since(began)/16)
	}
}

// Until is Await for a condition that has no more to say than what it is.
func (w *World) Until(what string, holds func() bool) {
	w.T.Helper()
	w.Await(func() error {
		if !holds() {
			return fmt.Errorf("still waiting for %s", what)
		}
		return nil
	})
}

// AwaitEqual waits until the running replicas, but for some, vote and have executed the same
// batches with the same result. It returns the status of the first.
func (w *World) AwaitEqual(except ...*Replica) (first observe.Status) {
	w.T.Helper()
	w.Await(func() (err error) {
		first, err = Equal(slices.DeleteFunc(slices.Clone(w.Replicas), func(r *Replica) bool {
			return !r.Running() || slices.Contains(except, r)
		}))
		return err
	})
	return first
}

// Equal is one look of AwaitEqual at some replicas.
func Equal(replicas []*Replica) (first observe.Status, err error) {
	var seen strings.Builder
	equal := len(replicas) > 0
	for i, r := range replicas {
		s := r.Status()
		if i == 0 {
			first = s
		}
		equal = equal && !s.InDoubt && s.Root != "" && s.Committed == s.Executed &&
			s.Root == first.Root && s.Executed == first.Executed && s.EpochNumber() == first.EpochNumber()
		fmt.Fprintf(&seen, "\n%s: epoch %d executed %d committed %d stable %d root %.8s fetching %v view %d active %v in doubt %v until %d",
			r.Name, s.EpochNumber(), s.Executed, s.Committed, s.Stable, s.Root, s.Fetching, s.View, s.Active, s.InDoubt, s.DoubtUntil)
	}
	if !equal {
		err = fmt.Errorf("the replicas are not equal:%s", &seen)
	}
	return first, err
}

// AwaitCheckpoint waits until the running replicas have all changes so far in a stable checkpoint,
// and so have forgotten their requests. An idle cluster gets there by itself.
func (w *World) AwaitCheckpoint() {
	w.T.Helper()
	executed := w.AwaitEqual().Executed
	w.Await(func() error {
		for _, r := range w.Replicas {
			if stable := r.Status().Stable; r.Running() && stable < executed {
				return fmt.Errorf("%s has executed batch %d, and stays at checkpoint %d", r.Name, executed, stable)
			}
		}
		return nil
	})
}
