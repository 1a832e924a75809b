package eventloop

import "time"

const (
	// tickInterval is how often the core sees time pass: about a tenth of its shortest delay.
	tickInterval = 5 * time.Millisecond
	// idleInterval is the same while nothing waits for that. Each tick wakes the process, and an idle
	// group would otherwise use a twentieth of a core.
	idleInterval = 50 * time.Millisecond
)

// Ticker lets time pass for the event loop, which alone uses it.
type Ticker struct {
	timer *time.Timer
	last  time.Time // when it ticked
	idle  bool
}

// NewTicker starts a ticker for a busy loop.
func NewTicker() *Ticker { return &Ticker{timer: time.NewTimer(tickInterval), last: time.Now()} }

// C delivers a tick. The loop must then call Ticked to get the next.
func (t *Ticker) C() <-chan time.Time { return t.timer.C }

// Stop ends the ticks.
func (t *Ticker) Stop() { t.timer.Stop() }

// Ticked notes a tick.
func (t *Ticker) Ticked(now time.Time) {
	t.last = now
	t.set(t.idle)
}

// Adapt makes ticks rare while the replica is idle. One comes within idleInterval in any case,
// however often it changes.
func (t *Ticker) Adapt(idle bool) {
	if idle != t.idle {
		t.set(idle)
	}
}

func (t *Ticker) set(idle bool) {
	t.idle = idle
	if idle {
		t.timer.Reset(time.Until(t.last.Add(idleInterval)))
	} else {
		t.timer.Reset(min(tickInterval, time.Until(t.last.Add(idleInterval))))
	}
}
