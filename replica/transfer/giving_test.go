package transfer

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// Transfers are unlimited while users are idle, and limited to busyRate while they work, under any load.
func TestTransfersAreThrottledWhileUsersAreActive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const answer, asked = 256 << 10, 400
		var given atomic.Int64
		g := NewGiver(func(auth.Verified) int { given.Add(answer); return answer })
		defer g.Close()
		fetch := func() {
			for range asked {
				g.Put(wire.Principal{}, auth.Verified{})
			}
			synctest.Wait()
		}

		fetch()
		if got := given.Swap(0); got != asked*answer {
			t.Errorf("an idle replica sent %d bytes at once, want all %d", got, asked*answer)
		}

		g.Served()
		fetch()
		for range 1000 { // one second of heavy load
			g.Served()
			time.Sleep(time.Millisecond)
		}
		synctest.Wait()
		if got := given.Load(); got < busyRate || got > busyRate+2*answer {
			t.Errorf("a busy replica sent %d bytes in a second, want %d", got, busyRate)
		}

		time.Sleep(usersGone + time.Second/10)
		synctest.Wait()
		if got := given.Load(); got != asked*answer {
			t.Errorf("after the users left it has sent %d bytes, want all %d", got, asked*answer)
		}
	})
}

// A state that changes faster than it is sent would never arrive.
func TestALongTransferSpeedsUp(t *testing.T) {
	g := &Giver{transfers: map[wire.Principal]*pace{}}
	one, other := wire.Principal{ID: 1}, wire.Principal{ID: 2}
	now := time.Unix(1000, 0)
	for second := range 60 {
		if got, want := g.rate(one, now), busyRate<<min(second, 10); got != want {
			t.Fatalf("after %d s the rate is %d, want %d", second, got, want)
		}
		now = now.Add(time.Second)
	}
	if got := g.rate(other, now); got != busyRate {
		t.Errorf("another member's transfer begins at %d", got)
	}
	if got := g.rate(one, now.Add(transferGone+1)); got != busyRate {
		t.Errorf("the next transfer begins at %d", got)
	}
}
