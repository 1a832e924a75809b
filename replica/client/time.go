package client

import (
	"context"
	"time"
)

// Time tells calls the time and lets them wait. A client normally uses the machine's clock and blocks goroutines. Package
// sim has a Time of its own, in which one call runs at a time, so that a seed repeats every step.
type Time interface {
	Now() time.Time
	// AfterFunc calls f after d, unless it is stopped before.
	AfterFunc(d time.Duration, f func()) (stop func())
	// Pause returns when something may have happened for which a call waits. false: the call should block its goroutine.
	Pause() bool
}

// machineTime is that of the machine.
type machineTime struct{}

func (machineTime) Now() time.Time { return time.Now() }
func (machineTime) Pause() bool    { return false }

func (machineTime) AfterFunc(d time.Duration, f func()) (stop func()) {
	t := time.AfterFunc(d, f)
	return func() { t.Stop() }
}

// callTimer wakes the calls of a slot. With the machine's time, one runtime timer serves them all.
type callTimer struct {
	time   Time
	wake   func()
	stop   func()
	reused *time.Timer // nil before the first reset, and with another Time
}

// reset calls wake after d, instead of at the time that was set before.
func (t *callTimer) reset(d time.Duration) {
	switch _, ofMachine := t.time.(machineTime); {
	case !ofMachine:
		t.stop()
		t.stop = t.time.AfterFunc(d, t.wake)
	case t.reused == nil:
		t.reused = time.AfterFunc(d, t.wake)
		t.stop = func() { t.reused.Stop() }
	default:
		t.reused.Reset(d)
	}
}

// await waits for a signal, unless ctx ends or the client is closed. Calls wait nowhere else.
func (c *Client) await(ctx context.Context, signal <-chan struct{}) error {
	for waits := true; waits; waits = c.cfg.Time.Pause() {
		select { // a signal comes first, so that a seed repeats every step
		case <-signal:
			return nil
		default:
		}
		if err := c.ended(ctx); err != nil {
			return err
		}
	}
	select {
	case <-signal:
		return nil
	case <-ctx.Done():
	case <-c.closed:
	}
	return c.ended(ctx)
}

// ended returns the reason if a call must not go on.
func (c *Client) ended(ctx context.Context) error {
	select {
	case <-c.closed:
		return ErrClosed
	default:
		return ctx.Err()
	}
}
