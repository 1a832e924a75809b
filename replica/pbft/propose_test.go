package pbft

import (
	"slices"
	"testing"

	"bfsd/replica/wire"
)

// proposer is a group whose batches stay in flight until the test lets the votes through.
type proposer struct {
	*cluster
	sizes   []int // of the batches
	slot    wire.Slot
	syncing bool
}

func (p *proposer) ask(requests, bytes int, to ...int) {
	for range requests {
		p.request(p.keys.Request(alice, p.slot, 1, 0, 0, make([]byte, bytes)), to...)
		p.slot++
		p.deliverAll()
	}
}

// linger keeps the last batch in flight for long, on links with a round trip.
func (p *proposer) linger(trip int64) {
	p.net = nil
	p.now += 5 * gatherMost
	p.nodes[0].core.trip = trip
}

func TestWhichRequestsGather(t *testing.T) {
	all := []int{0, 1, 2, 3}
	for name, k := range map[string]struct {
		then func(*proposer) // after one request
		want []int
	}{
		"small ones wait":                {func(p *proposer) { p.ask(3, 1, 0) }, []int{1}},
		"until the batch has prepared":   {func(p *proposer) { p.ask(3, 1, 0); p.now += millisecond; p.deliverAll() }, []int{1, 3}},
		"or has travelled for long":      {func(p *proposer) { p.ask(3, 1, 0); p.net = nil; p.pass(5 * millisecond) }, []int{1, 3}},
		"on long links none waits":       {func(p *proposer) { p.net = nil; p.now += gatherMost; p.ask(1, 1, 0) }, []int{1, 1}},
		"on short links they wait on":    {func(p *proposer) { p.linger(millisecond / 2); p.ask(3, 1, 0) }, []int{1}},
		"unless backups time them":       {func(p *proposer) { p.linger(millisecond / 2); p.ask(1, 1, all...) }, []int{1, 1}},
		"nor on links known to be long":  {func(p *proposer) { p.linger(gatherMost); p.ask(1, 1, 0) }, []int{1, 1}},
		"full batches use the window":    {func(p *proposer) { p.ask(20, 1, 0) }, []int{1, 4, 4, 4}},
		"also those with too many bytes": {func(p *proposer) { p.ask(3, 8<<10, 0) }, []int{1, 2, 1}},
		"large requests do":              {func(p *proposer) { p.ask(2, 9<<10, all...) }, []int{1, 1, 1}},
		"and those that backups time":    {func(p *proposer) { p.ask(2, 1, all...) }, []int{1, 1, 1}},
		"unless disks are slow":          {func(p *proposer) { p.nodes[0].core.syncTime = millisecond; p.ask(2, 1, all...) }, []int{1}},
		"none waits for two syncs": {func(p *proposer) {
			p.syncing = true
			p.ask(3, 1, all...)
			p.nodes[0].step(Synced{})
		}, []int{1, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			p := new(proposer)
			p.cluster = newCluster(t, 1, func(cfg *Config) {
				cfg.Slots, cfg.BatchRequests, cfg.BatchBytes = 32, 4, 20<<10
				cfg.Syncing = func() bool { return p.syncing }
			}, alice)
			p.route = func(e envelope) []int64 {
				if m, ok := e.msg.(*wire.PrePrepare); ok && int(m.Seq) > len(p.sizes) {
					p.sizes = append(p.sizes, len(m.Entries))
				}
				if e.is(wire.KindPrepare) {
					return []int64{millisecond}
				}
				return []int64{0}
			}
			p.ask(1, 1, 0)
			if k.then(p); !slices.Equal(p.sizes, k.want) {
				t.Errorf("the batches have %v requests, want %v", p.sizes, k.want)
			}
		})
	}
}
