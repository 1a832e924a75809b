package client

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

// ahead makes a call with a clock that is hours ahead, and returns the largest number used.
func (g *group) ahead(hours int) uint64 {
	c := g.connect(func(c *Config) { c.FirstNumber = uint64(time.Now().Add(time.Duration(hours) * time.Hour).UnixNano()) })
	defer c.Close()
	mustInvoke(g.t, c, "before", false)
	return c.Stats().LastNumber
}

func TestNumbersGrowAfterTheClockWasSetBack(t *testing.T) {
	for name, answers := range map[string]func(g *group, last uint64){
		"all alike": func(*group, uint64) {},
		"a liar says nothing was executed": func(g *group, last uint64) {
			g.number = func(at wire.ReplicaID) []byte {
				return wire.LastNumberAnswer(map[bool]uint64{true: 0, false: last}[at == 3])
			}
		},
		"a liar says all numbers are used": func(g *group, last uint64) {
			g.number = func(at wire.ReplicaID) []byte {
				return wire.LastNumberAnswer(map[bool]uint64{true: 1<<62 - 1, false: last}[at == 3])
			}
		},
		"one is gone, one lags at first": func(g *group, last uint64) {
			g.mute[1] = true
			start := time.Now()
			g.number = func(at wire.ReplicaID) []byte {
				if at != 0 && time.Since(start) < 50*time.Millisecond {
					return wire.LastNumberAnswer(7)
				}
				return wire.LastNumberAnswer(last)
			}
		},
		"one is of an earlier release": func(g *group, last uint64) {
			g.number = func(at wire.ReplicaID) []byte {
				if at == 2 {
					return []byte("what?")
				}
				return wire.LastNumberAnswer(last)
			}
		},
		"two are of an earlier release": func(g *group, last uint64) {
			g.number = func(at wire.ReplicaID) []byte {
				if at >= 2 {
					return []byte("what?")
				}
				return wire.LastNumberAnswer(last)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				last := g.ahead(8)
				g.mu.Lock() // frames of the first client are still on their way
				answers(g, last)
				g.mu.Unlock()
				c := g.connect(nil)
				expect(t, "after the clock was set back", mustInvoke(t, c, "after", false), "after was operation 3") // the second one changes nothing
				if now := c.Stats().LastNumber; now <= last || now > last+uint64(time.Hour) {
					t.Errorf("the last number was %d, now it is %d", last, now)
				}
			})
		})
	}
}

// At the start of an upgrade no replica knows the query; the client must not wait for an answer.
func TestReplicasThatCannotTellTheLastNumberAreNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.number = func(wire.ReplicaID) []byte { return []byte("what?") }
		c := g.connect(nil)
		start := time.Now()
		mustInvoke(t, c, "a", false)
		if waited := time.Since(start); waited > 20*time.Millisecond {
			t.Errorf("the first call took %v", waited)
		}
	})
}

func TestALastNumberIsProvedByReplies(t *testing.T) {
	for _, tc := range []struct {
		said   []uint64
		last   uint64
		proved bool
	}{
		{nil, 0, false},
		{[]uint64{5, 5}, 5, false},
		{[]uint64{5, 5, 5}, 5, true},
		{[]uint64{9, 5, 5}, 5, false}, // 9 may be a lie, or come from the only correct replica here that executed the last request
		{[]uint64{9, 9, 5}, 9, true},
		{[]uint64{9, 5, 5, 5}, 5, true}, // if the client had received a result for 9, f+1 correct replicas would report it
		{[]uint64{9, 5, 9, 0}, 9, true},
	} {
		if last, proved := judgeNumber(tc.said, 1); last != tc.last || proved != tc.proved {
			t.Errorf("replies %d: the last is %d, %v; want %d, %v", tc.said, last, proved, tc.last, tc.proved)
		}
	}
}

// An earlier process whose clock was behind has left a request with a number far ahead. The group executes it after the next
// process has asked for the last number, so a change in that slot has no known result. Later calls work, and reads always do.
func TestALateRequestOfAnEarlierProcessEndsTheCallThatItOvertakes(t *testing.T) {
	for _, read := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 4)
			c := g.connect(nil)
			mustInvoke(t, c, "first", false)
			ahead := uint64(time.Now().Add(time.Minute).UnixNano())
			g.change(func() {
				g.last[0] = executed{ahead, []byte("late")}
				g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return nil, false }
			})
			out, err := c.Call(t.Context(), Operation{Op: []byte("overtaken"), ReadOnly: read})
			if read && (err != nil || string(out.Result) != "overtaken was operation 2") || !read && (!errors.Is(err, ErrOvertaken) || !out.Sent) {
				t.Errorf("read %v: %+v, %v", read, out, err)
			}
			mustInvoke(t, c, "next", false)
			if last := c.Stats().LastNumber; last <= ahead {
				t.Errorf("the next number is %d, the group has executed %d", last, ahead)
			}
		})
	}
}

func TestOneReplicaCannotEndACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.lie[1] = func(r *wire.Reply) []*wire.Reply {
			later := *r
			later.Number += 1000
			return []*wire.Reply{&later}
		}
		c := g.connect(nil)
		for i := range 4 {
			expect(t, "result", mustInvoke(t, c, "a", false), fmt.Sprintf("a was operation %d", i+1))
		}
	})
}

// Replicas may answer the last reads of an earlier process late, for example those that they held back. Its clock was ahead, so
// these replies have higher numbers. But the group orders no reads, so they overtake nothing.
func TestLateAnswersToAnEarlierProcessesReadsEndNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		mustInvoke(t, c, "first", false)
		g.change(func() {
			for i := range wire.ReplicaID(4) {
				read := wire.Reply{
					Client: gateway, Number: uint64(time.Now().Add(time.Minute).UnixNano()), Replica: i, ReadOnly: true, Digest: wire.ResultDigest(nil),
				}
				g.deliver(i, wire.Encode(&read))
			}
		})
		expect(t, "result", mustInvoke(t, c, "second", false), "second was operation 2")
	})
}

// A liar says that it does not know the question for the last number. One replica lags and another is late, both for 20
// seconds. The client must not take the number of the one that lags: the clock was set back.
func TestALiarCannotMakeTheClientUseNumbersAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		last := g.ahead(8)
		start := time.Now()
		g.mu.Lock()
		g.number = func(at wire.ReplicaID) []byte {
			early := time.Since(start) < 20*time.Second
			switch {
			case at == 0:
				return []byte("what?")
			case early && at == 1:
				return wire.LastNumberAnswer(7)
			case early && at == 3:
				return nil
			}
			return wire.LastNumberAnswer(last)
		}
		g.mu.Unlock()
		c := g.connect(nil)
		mustInvoke(t, c, "after", false)
		if now := c.Stats().LastNumber; now <= last {
			t.Errorf("the last number was %d, now it is %d", last, now)
		}
	})
}

// The group had no quorum for some seconds when a process ended, and the clock was set back. A request of that process is executed after
// the next one has begun. It must not overtake a call.
func TestRequestsOfAnOutageDoNotOvertakeTheNextProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		last := g.ahead(8)
		c := g.connect(nil)
		mustInvoke(t, c, "first", false)
		g.change(func() {
			if late := last + uint64(reachTime); late > g.last[0].number { // replicas execute no lower ones
				g.last[0] = executed{late, []byte("late")}
			}
		})
		mustInvoke(t, c, "second", false)
	})
}
