package pbft

import (
	"cmp"
	"math/rand/v2"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/internal/sample"
	"bfsd/replica/wire"
)

// audited is a primary with lazy votes and syncs of 1 ms, after 100 punctual calls.
type audited struct {
	timeout int64
	late    func(sampled bool) int64 // never: it keeps the request until the client repeats it
}

// run makes calls until the primary goes, 2,000 at most.
func (a audited) run(t *testing.T) (calls int, took time.Duration) {
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.CheckpointInterval, cfg.EarlyPropose, cfg.ViewChangeTimeout = 64, true, cmp.Or(a.timeout, 400*millisecond)
	}, alice)
	c.bench, c.lazy = true, true
	for _, n := range c.nodes {
		n.syncTime = millisecond
	}
	s := sample.Sampler{Hearing: time.Duration(c.cfg.ViewChangeTimeout)}
	var due int64
	c.lan(func(wire.ReplicaID, *wire.PrePrepare) int64 { return max(0, due-c.now) })
	rng := rand.New(rand.NewPCG(3, 4))
	for number := uint64(1); calls < 2000 && c.nodes[3].core.view == 0; number++ {
		began, faulty := c.now, number > 100
		sampled, late, to := rng.Float64() < s.Share(1), int64(0), []int{0}
		if faulty {
			late = a.late(sampled)
		}
		if sampled || late == never {
			to = c.all()
		}
		if late == never {
			c.runUntil(func() bool { return c.now >= began+75*millisecond })
			late = 0
		}
		due = c.now + late
		c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("a call")), to...)
		c.runUntil(func() bool {
			_, ok := c.accepted(alice, 0, number)
			return ok || c.nodes[3].core.view > 0
		})
		c.replies = nil
		d := time.Duration(c.now - began + millisecond) // with the sync
		s.Took(d, 1, sampled)
		if faulty {
			calls++
			took += d
		}
	}
	t.Logf("%d calls in %v, %v each; view %d", calls, took, took/time.Duration(calls), c.nodes[3].core.view)
	return calls, took
}

// One late sample in each series must not raise the client's limit for the next 500 calls.
func TestOneLateSampleExcusesNoOtherCalls(t *testing.T) {
	tier.Long(t)
	var samples, others int
	a := audited{late: func(sampled bool) int64 {
		if sampled {
			samples++
			return int64(samples%16/15) * 260 * millisecond
		}
		others++
		return int64(others%3/2) * never
	}}
	calls, took := a.run(t)
	if took > 5*time.Second+time.Duration(calls)*6*time.Millisecond {
		t.Errorf("%d calls of 1.4 ms take %v", calls, took)
	}
}

func TestASuddenlySlowPrimaryGoesSoon(t *testing.T) {
	by := func(ms int64) func(bool) int64 { return func(bool) int64 { return ms * millisecond } }
	for name, a := range map[string]audited{
		"20 ms":                 {late: by(20)},
		"6 ms":                  {late: by(6)},
		"20 ms, timeout of 2 s": {late: by(20), timeout: 2000 * millisecond},
	} {
		_, took := a.run(t)
		if took > max(time.Second, time.Duration(a.timeout)) {
			t.Errorf("%s: it stays for %v", name, took)
		}
	}
}

// The client waits for the primary alone before it turns to the backups.
func TestASilentPrimaryCostsOneTimeoutInAll(t *testing.T) {
	const alone = 75 * millisecond
	s := newScene(t, 1)
	s.calls(1)
	s.delay(never, func(e envelope) bool { return e.from.ID == 0 })
	s.wait(alone)
	s.call(s.cfg.ViewChangeTimeout-alone+15*millisecond, s.all()...)
}
