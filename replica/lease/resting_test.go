package lease

import (
	"slices"
	"testing"

	"bfsd/replica/wire"
)

// Another client removes a large tree, and the first recall costs this one its lease for a while.
func TestRule5_recallsDoNotPileUpDuringARest(t *testing.T) {
	g := newGroup(t)
	objects := spaced(2 * wire.MaxRecalls)
	g.learn(file)
	g.learn(objects...)
	g.deaf = true
	g.change(peer, objects[0])
	g.pass(term * 3 / 4)
	g.deaf = false
	g.deliver()
	g.pass(term)
	for some := range slices.Chunk(objects, wire.MaxRecalls/2) {
		g.change(peer, some...)
		g.renew()
	}
	g.counts("during the rest", file, 0)
	g.pass(respite * term)
	g.renew()
	g.counts("an object that has not changed", file, all)
	for _, o := range objects {
		g.counts("an object that has changed", o, 0)
	}
}
