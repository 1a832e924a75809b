package treestore

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// readersMax bounds the goroutines that all operations together get beside their own.
	readersMax = 16
	// slowRead is the time from which on a read has mostly waited. Faster ones mostly compute, and
	// many at once would take all processors from the event loop and the links.
	slowRead = time.Millisecond
)

// readers holds a token for each of these goroutines.
type readers chan struct{}

// each calls do for all numbers below n. The free goroutines help for as long as the calls are slow.
func (r readers) each(n int, do func(i int)) {
	var next atomic.Int64
	step := func() (slow bool) {
		began := time.Now()
		if i := int(next.Add(1)); i <= n {
			do(i - 1)
		}
		return time.Since(began) >= slowRead
	}
	var helpers sync.WaitGroup
	// One slow call may only have lost its processor.
	for before, slow := true, true; int(next.Load()) < n; before, slow = slow, step() {
		for left := min(n-int(next.Load())-1, readersMax); before && slow && left > 0; left-- {
			select {
			case r <- struct{}{}:
				helpers.Go(func() {
					for more := true; more; {
						more = step()
					}
					<-r
				})
			default:
			}
		}
	}
	helpers.Wait()
}
