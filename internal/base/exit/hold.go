package exit

import "sync"

var (
	released = sync.NewCond(new(sync.Mutex))
	holds    int // under released.L
)

// Hold keeps an interrupted command from exiting until release is called, once. It is for short
// steps that would leave files half changed, and for cleaning up. Holds may nest.
func Hold() (release func()) {
	addHolds(1)
	return func() { addHolds(-1) }
}

func addHolds(n int) {
	released.L.Lock()
	defer released.L.Unlock()
	holds += n
	released.Broadcast()
}

// AfterHolds calls exit as soon as there is no Hold. None begins during that call.
func AfterHolds(exit func()) {
	released.L.Lock()
	defer released.L.Unlock()
	for holds > 0 {
		released.Wait()
	}
	exit()
}
