package membership

import (
	"testing"
	"time"
)

// race is a model of users who append, and a newcomer that fetches their files. Sizes are in MiB.
type race struct {
	state, fetches   float64 // at the start; per second
	gateways, writes float64 // per second each
	disobey          bool
	outage           time.Duration // of the newcomer, in each round

	throttle
	now          time.Time
	has, backlog float64
}

func (r *race) pass(d time.Duration) {
	writes := r.writes
	if r.mib > 0 && !r.disobey {
		writes = min(writes, float64(r.mib))
	}
	r.now, r.state = r.now.Add(d), r.state+writes*r.gateways*d.Seconds()
	r.backlog = max(r.backlog, r.state-r.has)
}

func (r *race) run(t *testing.T) (arrives bool) {
	const tick = 50 * time.Millisecond
	r.now = time.Unix(0, 0)
	look := func() { r.see(progress{up: true, bytes: uint64(r.has * (1 << 20))}, r.now) }
	for range 100 {
		r.see(progress{}, r.now)
		r.now = r.now.Add(r.outage)
		look()
		for target := r.state; r.has < target; look() {
			r.pass(tick)
			r.has = min(target, r.has+r.fetches*tick.Seconds())
		}
		if r.round.took <= 300*time.Millisecond {
			return true
		}
		if !r.nextRound(r.now) {
			return false
		}
		r.pass(500 * time.Millisecond) // for the next checkpoint
	}
	t.Fatal("the rounds do not end")
	return false
}

func TestUsersAreThrottledInTimeAndOnlyAsFarAsNewcomersNeed(t *testing.T) {
	for name, c := range map[string]struct {
		race
		rate    uint32
		backlog float64 // at most; 0: the newcomer never arrives
	}{
		"light work":                {race{state: 5000, fetches: 50, gateways: 1, writes: 5}, 0, 5001},
		"outages":                   {race{state: 5000, fetches: 50, gateways: 1, writes: 5, outage: time.Hour}, 0, 5001},
		"faster than the fetch":     {race{state: 5000, fetches: 50, gateways: 1, writes: 60}, 6, 7000},
		"fast machines":             {race{state: 5000, fetches: 500, gateways: 1, writes: 600}, 62, 7500},
		"a modest link":             {race{state: 500, fetches: 12, gateways: 1, writes: 15}, 4, 800},
		"a slow link":               {race{state: 40, fetches: 4, gateways: 1, writes: 8}, 1, 120},
		"many gateways":             {race{state: 5000, fetches: 50, gateways: 10, writes: 6}, 1, 8500},
		"a gateway that ignores it": {race{state: 5000, fetches: 50, gateways: 1, writes: 60, disobey: true}, 1, 0},
	} {
		if arrives := c.run(t); c.mib != c.rate || arrives != (c.backlog > 0) || arrives && c.race.backlog > c.backlog {
			t.Errorf("%s: arrives: %t, at %d MiB/s, after a backlog of %.0f MiB", name, arrives, c.mib, c.race.backlog)
		}
	}
}

func TestOnlyNewcomersThatAdvanceKeepAThrottleUp(t *testing.T) {
	var th throttle
	for i, c := range []struct {
		progress
		want bool
	}{
		{progress{up: true, bytes: 5}, false}, // fetched before the command began
		{progress{up: true, bytes: 6}, true},
		{progress{up: true, bytes: 6}, false},
		{progress{up: true, bytes: 7}, true},
		{progress{}, false},
		{progress{up: true, bytes: 8}, false},
	} {
		if got := th.see(c.progress, time.Unix(int64(i), 0)); got != c.want {
			t.Errorf("look %d: advances: %t", i, got)
		}
	}
}
