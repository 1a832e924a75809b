package lease

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// Ten faulty followers let go after different times, each twice as long as the one before. So no two of them share a rest. All together
// must still delay others for a 32nd of the time, and not each for a 32nd.
func TestLateFollowersOfDifferentSpeedsDelayOthersForOneShare(t *testing.T) {
	tier.Slow(t)
	const faulty = 10
	now := 10 * term
	var asked [faulty]uint64
	promised := false
	g := promising(now, func(_ wire.ClientID, m *wire.Promise) { promised = promised || !m.Recall })
	began, delayed := now, int64(0)
	for ; now < began+1000*term; now += term / 500 {
		for i := range faulty {
			id := wire.ClientID(200 + i)
			asked[i]++
			promised = false
			g.Follow(&wire.Follow{Client: id, Life: 1, Number: asked[i], LetGo: asked[i] - 1}, 1, now)
			if !promised {
				continue
			}
			r := &wire.Request{Client: peer, Number: uint64(now)}
			g.Executed(r, 0, wire.Seq(now), now, Effects{Extent: Objects})
			g.Flush(now)
			if g.Reply(&wire.Reply{Client: peer, Number: r.Number}, now) {
				t.Fatal("the reply does not wait")
			}
			now, delayed = now+term>>i, delayed+term>>i
			g.Follow(&wire.Follow{Client: id, Life: 1, LetGo: asked[i]}, 1, now)
			g.Released(now, func(*wire.Reply) {})
		}
	}
	const ahead = 4*term + faulty*restDebt*term/respite // each has two delays beyond the debt of a rest
	if respite*(delayed-ahead) > now-began {
		t.Errorf("%d followers hold back all replies for %d%% of the time", faulty, 100*delayed/(now-began))
	}
}
