package client

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

func TestAClientUsesTheSlotsThatTheReplicasName(t *testing.T) {
	const own = 16
	for name, c := range map[string]struct {
		told []uint32 // by replica; 0: nothing
		want int
	}{
		"fewer":                       {[]uint32{4, 4, 4, 4}, 4},
		"more":                        {[]uint32{64, 64, 64, 64}, own},
		"an earlier release":          {[]uint32{0, 0, 0, 0}, own},
		"a liar names few":            {[]uint32{1, 64, 64, 0}, own},
		"a liar names fewer still":    {[]uint32{1, 4, 4, 0}, 4},
		"a liar names many, one down": {[]uint32{1<<32 - 1, 4, 4, 0}, 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				g.lose = func(_ wire.ReplicaID, r *wire.Request) bool {
					if int(r.Slot) >= c.want {
						t.Errorf("a request in slot %d", r.Slot)
					}
					return false
				}
				client := g.connect(func(cfg *Config) { cfg.Slots = own })
				for id, count := range c.told {
					from := wire.ReplicaID(id)
					client.Receive(authtest.Replica(from), wire.Encode(&wire.Slots{Replica: from, Served: count}))
				}
				var calls sync.WaitGroup
				for range 2 * own {
					calls.Go(func() {
						if _, err := client.Invoke(t.Context(), []byte("change"), false); err != nil {
							t.Error(err)
						}
					})
				}
				kit.Must(t, client.Barrier(t.Context()))
				calls.Wait()
				if s := client.Stats(); s.Slots != c.want || s.InFlight != 0 {
					t.Errorf("the client has %d slots, and %d in use; want %d and none", s.Slots, s.InFlight, c.want)
				}
			})
		})
	}
}

// An earlier process may have had more slots. A liar cannot add any.
func TestABarrierClearsTheSlotsThatTheReplicasHaveUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		client := g.connect(func(cfg *Config) { cfg.Slots = 2 })
		for id, used := range []uint32{1000, 9, 9} {
			from := wire.ReplicaID(id)
			client.Receive(authtest.Replica(from), wire.Encode(&wire.Slots{Replica: from, Served: 1000, Used: used}))
		}
		kit.Must(t, client.Barrier(t.Context()))
		g.change(func() {
			if s := client.Stats(); len(g.last) != 9 || s.Slots != 2 || s.InFlight != 0 {
				t.Errorf("%d slots are cleared; the client has %d, and %d in use", len(g.last), s.Slots, s.InFlight)
			}
		})
	})
}

func TestRecordingTheSlotsTakesOneRequest(t *testing.T) {
	const own = 16
	for name, c := range map[string]struct {
		served   uint32
		busy     bool // a call has the highest slot
		requests int
	}{
		"as many as the replicas": {served: own, requests: 1},
		"the replicas have fewer": {served: 4, requests: 1},
		"the slot is in use":      {served: own, busy: true, requests: own},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				client := g.connect(func(cfg *Config) { cfg.Slots = own })
				for from := range wire.ReplicaID(4) {
					client.Receive(authtest.Replica(from), wire.Encode(&wire.Slots{Replica: from, Served: c.served}))
				}
				if c.busy {
					s, err := client.acquire(t.Context(), client.slots[own-1])
					kit.Must(t, err)
					time.AfterFunc(time.Second, func() { client.release(s) })
				}
				kit.Must(t, client.RecordSlots(t.Context()))
				g.change(func() {
					if _, recorded := g.last[wire.Slot(c.served-1)]; !recorded || len(g.last) != c.requests {
						t.Errorf("requests in %d slots, want %d; in the highest: %t", len(g.last), c.requests, recorded)
					}
				})
			})
		})
	}
}
