package transport

import (
	"slices"
	"testing"

	"bfsd/replica/wire"
)

func TestAGreetingPrecedesAllLaterFrames(t *testing.T) {
	newGroup(t, 4).simulate(t, func(t *testing.T, g *group) {
		g.quick = func(c *Config) {
			c.Greeted = func(p wire.Principal) bool { return p.ID != 3 }
			if c.Self.ID == 2 {
				c.Versions = Versions{oldest, greetingSince - 1}
			}
		}
		sender := g.make(t, replicaP(0), ignore)
		others := []wire.Principal{replicaP(1), replicaP(2), replicaP(3)}
		sender.Broadcast(others, []byte("queued"))
		sender.Greet([]byte("hello"))
		sender.Start()
		var in [3]inbox
		for i, p := range others {
			g.start(t, p, in[i].handle)
			eventually(t, "the queued frame", func() bool { return in[i].has(replicaP(0), "queued") })
		}
		sender.Greet([]byte("news"))
		sender.Broadcast(others, []byte("later"))
		for i, want := range [][]string{{"hello", "queued", "news", "later"}, {"queued", "later"}, {"queued", "later"}} {
			eventually(t, "the later frame", func() bool { return in[i].has(replicaP(0), "later") })
			if got := in[i].from(replicaP(0)); !slices.Equal(got, want) {
				t.Errorf("%v has got %q, want %q", others[i], got, want)
			}
		}
	})
}
