package treestore

import (
	"sync"
	"sync/atomic"
)

// readersMax bounds the goroutines that all operations together get beside their own.
const readersMax = 16

// readers holds a token for each of these goroutines.
type readers chan struct{}

// each calls do for all numbers below n, with as many goroutines as are free.
func (r readers) each(n int, do func(i int)) {
	var next atomic.Int64
	work := func() {
		for i := int(next.Add(1)); i <= n; i = int(next.Add(1)) {
			do(i - 1)
		}
	}
	var others sync.WaitGroup
	for range min(n-1, readersMax) {
		select {
		case r <- struct{}{}:
			others.Go(func() {
				work()
				<-r
			})
		default:
		}
	}
	work()
	others.Wait()
}
