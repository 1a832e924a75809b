package client

import (
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"bfsd/replica/wire"
)

// setTime is the time of a machine whose clock is set back.
type setTime struct {
	Time
	start time.Time // with a monotonic reading, which simulated time lacks
	began time.Time // the same moment in simulated time
	back  time.Duration
}

// Now sets back the wall clock alone: its seconds are above the lowest 30 bits of a time.Time with a monotonic reading.
func (s *setTime) Now() time.Time {
	now := s.start.Add(s.Time.Now().Sub(s.began))
	*(*uint64)(unsafe.Pointer(&now)) -= uint64(s.back/time.Second) << 30
	return now
}

// A replica that failed once is avoided for a moment, not until the clock shows the same time again.
func TestAReplicaIsNotAvoidedLongerAfterTheClockWasSetBack(t *testing.T) {
	start := time.Now()
	synctest.Test(t, func(t *testing.T) {
		clock := &setTime{Time: machineTime{}, start: start, began: time.Now()}
		g := newGroup(t, 4)
		c := g.connect(func(cfg *Config) { cfg.Time = clock })
		mustInvoke(t, c, "before", true)
		c.members.Load().checkAsked(0, &wire.Reply{Replica: 3, Full: true, Result: make([]byte, 32<<10)})
		if c.members.Load().avoided() == 0 {
			t.Fatal("a replica that sends results unasked gets reads")
		}
		clock.back = time.Hour
		time.Sleep(time.Minute)
		if c.members.Load().avoided() != 0 {
			t.Error("a minute later it still gets no reads")
		}
	})
}
