package sim

import "time"

// userTime is simulated time for a client (client.Time).
type userTime struct{ u *user }

func duration(ns int64) time.Duration { return time.Duration(ns) }

// Now implements client.Time.
func (t *userTime) Now() time.Time { return time.Unix(0, firstTime+t.u.w.now+t.u.skew) }

// Pause implements client.Time: the coroutine of the call waits for the next event of its client.
func (t *userTime) Pause() bool {
	if s := t.u.running; !s.over {
		s.yield(struct{}{})
	}
	return true
}

// AfterFunc implements client.Time.
func (t *userTime) AfterFunc(d time.Duration, f func()) (stop func()) {
	stopped := false
	t.u.w.after(int64(d), func() {
		if !stopped {
			f()
			t.u.wake()
		}
	})
	return func() { stopped = true }
}
