package replica

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/store"
)

func TestUsageDoesNotHangWithTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r usageReader
		var calls atomic.Uint64
		answers := make(chan struct{}, 1)
		measure := func() store.Usage {
			n := calls.Add(1)
			<-answers
			return store.Usage{Free: n}
		}
		answers <- struct{}{}
		began := time.Now()
		for range 10 {
			if got := r.read(measure).Free; got != 1 {
				t.Errorf("got measurement %d, want the last one that ended", got)
			}
		}
		if took := time.Since(began); took != usageTimeout || calls.Load() != 2 {
			t.Errorf("ten reads took %v and began %d measurements", took, calls.Load())
		}
		close(answers)
		synctest.Wait()
		if got := r.read(measure).Free; got != 3 {
			t.Errorf("with the disk back, got measurement %d, want a new one", got)
		}
	})
}
