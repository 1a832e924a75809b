package eventloop

import (
	"testing"
	"testing/synctest"
	"time"
)

// A replica that becomes busy ticks soon, and one that changes all the time still ticks.
func TestTheTickerNeverStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewTicker()
		next := func(idle bool, want time.Duration) {
			t.Helper()
			p.Adapt(idle)
			began := time.Now()
			p.Ticked(<-p.C())
			if took := time.Since(began); took != want {
				t.Errorf("idle: %v: the next tick took %v, want %v", idle, took, want)
			}
		}
		next(false, tickInterval)
		next(true, idleInterval)
		next(true, idleInterval)
		next(false, tickInterval)
		began, ticks := time.Now(), 0
		for i := 0; time.Since(began) < time.Second; i++ {
			p.Adapt(i%2 == 0)
			select {
			case now := <-p.C():
				p.Ticked(now)
				ticks++
			case <-time.After(time.Millisecond):
			}
		}
		if want := int(time.Second/idleInterval) - 1; ticks < want {
			t.Errorf("%d ticks in a second of short changes, want %d", ticks, want)
		}
	})
}
